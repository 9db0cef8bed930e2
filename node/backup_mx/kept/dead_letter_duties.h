// node/backup_mx/kept/dead_letter_duties.h
// DeadLetterDuties repeats a MailSurvey and acts on it, from feature level 4 on.
//
//  - Every node publishes the counts in its DeadLetterStatus.
//  - The leader of a group turns its messages into dead letters when their quarantine expires.
//  - The leader of the first queue group schedules and creates the digests (digest.h).
//
// Threads:  Tick() is the ticker's. Scans run in the apply context, never at the same time.
// Lifetime: everything in Parts outlives it; the apply context is stopped before it is destroyed.
// Errors:   a lost proposal is made again after the next survey.
// Limits:   one step for each tick. The pause between surveys grows with their cost, from two
//           seconds to ten minutes.
#pragma once

#include <absl/time/time.h>

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/context.h"
#include "node/backup_mx/kept/digest.h"
#include "node/backup_mx/outage/outage_status.h"
#include "node/inbound/health/node_health.h"
#include "node/replication/control/feature_level.h"
#include "node/replication/groups/groups.h"

namespace holdfast::node {

class DeadLetterDuties {
 public:
  struct Parts {
    Groups& groups;
    Context& apply;
    const NodeHealth& health;
    const FeatureLevel& level;
    const PolicyHolder& policy;
    const OutageStatus& outages;
    DeadLetterStatus& status;
    const Clock& clock;
    std::function<std::string()> next_queue_id;
    std::string hostname;
    uint32_t queue_groups = 0;
  };

  explicit DeadLetterDuties(Parts parts) : parts_(std::move(parts)) {}

  // Call at every tick of the node.
  void Tick();

 private:
  void Begin();
  void Step();
  void EndQuarantines(const MailSurvey::Lapsed& lapsed);
  void WriteDigests(const SurveyedGroups& groups);
  // Publishes a survey that is done, and ends it once no audience is left.
  void Advance();
  bool MayPropose(GroupId group) const;
  void Propose(GroupId group, command::Command command, std::string body = {});

  const Parts parts_;
  // The step that is posted, and its proposals. While it is 0, the members below are the ticker's.
  const std::shared_ptr<std::atomic<int>> pending_ = std::make_shared<std::atomic<int>>(0);
  std::vector<std::unique_ptr<raft::StateReader>> rows_;
  std::optional<MailSurvey> survey_;
  std::optional<std::vector<DigestAudience>> audiences_;    // Of a survey that is done.
  absl::Duration pause_;                                    // After this survey.
  absl::Duration next_survey_ = -absl::InfiniteDuration();  // Clock::SinceBoot().
};

}  // namespace holdfast::node
