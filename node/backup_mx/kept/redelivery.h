// node/backup_mx/kept/redelivery.h
// Builds the commands of a redelivery job from the rows of one queue group. Any node may do so, at
// any time and from old rows: the group accepts each part of a job once.
// Threads: pure functions.
// Errors:  kInvalidArgument with a text for the operator; kNotFound: the group has no such job.
#pragma once

#include <absl/time/time.h>

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/status.h"
#include "node/backup_mx/forwarding/forwarder.h"
#include "node/backup_mx/hosted/hosted_tables.h"
#include "node/backup_mx/kept/mail_selection.h"
#include "node/replication/control/policy.h"
#include "node/replication/control/records.h"
#include "proto/command.pb.h"

namespace holdfast::node {

struct RedeliveryPlan {
  queue::QueueId job;
  MailSelection selection;
  std::optional<command::Recipient> to;          // Absent: the original recipients.
  std::vector<command::Recipient> targets = {};  // Those of `to`, if it is an alias.
  ListLookup lists = nullptr;                    // Null: no original recipient is an alias.
  // See admin::SkippedCopies.
  bool skips_dsns = false;
  bool skips_spam = false;
  bool skips_told = false;
  bool skips_never_known = false;
  bool skips_in_doubt = true;
  std::shared_ptr<const RecordSnapshot> users = nullptr;  // Null: none is suspended.
  enum class Suppressed { kNo, kByTable, kByPolicy };
  // Null: no address is suppressed.
  std::function<Suppressed(const command::Envelope&, const std::string& address)> suppressed =
      nullptr;
  const Forwarder* forwarder = nullptr;  // Null: no mail gets a new SRS sender.
};

// Checks a job. Its `job` may be empty, for a dry run. Mail that has ended since the job began is
// left out, but not mail that a wrong clock has dated after `now`.
absl::StatusOr<RedeliveryPlan> PlanRedelivery(const admin::RedeliveryJob& job,
                                              const PolicySnapshot& policy, absl::Time now);

// Sets `targets` and `lists`. Refuses an alias that is invalid, or has more than 20 targets. So
// does NextRedelivery(), for an original recipient that has become such an alias.
absl::Status ExpandRedeliveryAlias(const PolicySnapshot& policy, const ListLookup& lookup,
                                   RedeliveryPlan* plan);

// Removes the recipients that are not to be redelivered, counts them, and returns their number.
uint64_t SkipCopies(const queue::TablesReader& rows, const RedeliveryPlan& plan, MailPage* page,
                    admin::SkippedCopies* skipped);

// The command that queues the job's next part in this group. nullopt: the job is done here.
// `next_queue_id` must return ascending ids.
absl::StatusOr<std::optional<command::Command>> NextRedelivery(
    const queue::TablesReader& rows, const RedeliveryPlan& plan, const PolicySnapshot& policy,
    absl::Time now, const std::function<std::string()>& next_queue_id);

}  // namespace holdfast::node
