// node/backup_mx/kept/dead_letter_duties.h
// DeadLetterDuties repeats a MailSurvey and acts on it.
//
//  - Every node publishes the counts in its DeadLetterStatus.
//  - The leader of a group turns its messages into dead letters when their quarantine expires.
//  - The leader of the first queue group schedules and creates the digests (digest.h).
//
// Threads:  a duty of the apply context.
// Lifetime: everything in Parts outlives it; the apply context is stopped before it is destroyed.
// Errors:   a lost proposal is made again after the next survey.
// Limits:   one step for each tick. The pause between surveys grows with their cost, from two
//           seconds to ten minutes.
#pragma once

#include <absl/time/time.h>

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
#include "node/replication/control/feature_level.h"
#include "node/replication/env/node_env.h"
#include "node/replication/env/node_health.h"
#include "node/replication/groups/groups.h"

namespace holdfast::node {

class DeadLetterDuties {
 public:
  struct Parts : NodeEnv {
    const OutageStatus& outages;
    DeadLetterStatus& status;
    std::function<std::string()> next_queue_id;
  };

  explicit DeadLetterDuties(Parts parts);

 private:
  void Pass(const DutyPass& pass);
  void Begin();
  void Step(const DutyPass& pass);
  void EndQuarantines(const DutyPass& pass, const MailSurvey::Lapsed& lapsed);
  void WriteDigests(const DutyPass& pass, const SurveyedGroups& groups);
  // Publishes a survey that is done, and ends it once no audience is left.
  void Advance(const DutyPass& pass);
  bool MayPropose(GroupId group) const;

  const Parts parts_;
  std::vector<std::unique_ptr<raft::StateReader>> rows_;
  std::optional<MailSurvey> survey_;
  std::optional<std::vector<DigestAudience>> audiences_;  // Of a survey that is done.
  absl::Duration pause_;                                  // After this survey.
};

}  // namespace holdfast::node
