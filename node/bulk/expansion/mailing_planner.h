// node/bulk/expansion/mailing_planner.h
// PlanMailing() decides what the leader of one group proposes next for one mailing or campaign
// (queue/state/mailings.h). It reads this node's replicas of all groups. They may be behind: apply
// refuses or ignores a command that is out of date, and the next call tries again.
//
// Every leader copies the newest state into its group, expands its batches, ends what is cancelled
// or past the deadline, and removes old rows. The leader of the home group also cancels old drafts,
// pauses a mailing with too many complaints or unknown users, and finishes it with the summary.
//
// Threads: any; no state. It reads at most one body.
// Errors:  a row that cannot be read yields an empty plan; apply reports such rows.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "queue/state/mailing_status.h"

namespace holdfast::node {

// A mailing pauses itself above these rates, measured over at least so many deliveries and bounces.
inline constexpr uint64_t kAutoPauseOutcomesMin = 1000;
inline constexpr uint64_t kComplaintsPerThousandMax = 3;
inline constexpr uint64_t kUnknownUsersPerThousandMax = 50;

struct MailingPlanInput {
  queue::GroupReaders groups;
  GroupId group;  // Led by this node.
  queue::QueueId mailing;
  absl::Time now;
  // False: commands that write many rows have to wait.
  bool may_write_much = true;
  // False: the disk has no room for more messages.
  bool may_expand = true;
  std::string mail_name;
  absl::Duration expiry;  // For Enqueue.expires_us.
  // For how long the messages of a cancelled campaign stay as dead letters.
  uint32_t keep_removed_seconds = 0;
  std::function<std::string()> next_queue_id;
  // The mailings of a suspended user are not expanded. Null: nobody is suspended.
  std::function<bool(const std::string& user)> is_suspended;
  // Of `group`. Null: it cannot be read now.
  std::function<std::shared_ptr<const std::string>(const queue::BodyRef&)> read_body;
};

struct MailingPlan {
  struct Step {
    GroupId group;
    queue::MailingProposal proposal;
  };
  std::vector<Step> steps;
  bool writes_much = false;
  // When to plan again, once the steps are answered. InfiniteFuture(): nothing is foreseen.
  absl::Time again = absl::InfiniteFuture();
};

// The caller keeps `swept_to` between calls for one group and mailing; it may forget it.
MailingPlan PlanMailing(const MailingPlanInput& input, std::optional<queue::QueueId>* swept_to);

}  // namespace holdfast::node
