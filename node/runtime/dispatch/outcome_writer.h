// node/runtime/dispatch/outcome_writer.h
// What an attempt's report becomes in the log: the verdict on each recipient (deferred, bounced,
// expired, suppressed), when the rest is due again, and the notices that the failures cause, in one
// command.
// Threads: owned by the apply context. Lifetime: the notice writer and next hops outlive it.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "node/outbound/bounce/backscatter.h"
#include "node/outbound/bounce/notice_writer.h"
#include "node/outbound/delivery/attempt.h"
#include "node/outbound/limits/next_hops.h"
#include "node/replication/control/policy.h"
#include "proto/command.pb.h"
#include "queue/queue_view.h"
#include "queue/schedule/retry_policy.h"

namespace holdfast::node {

// One attempt's outcome, ready to be put into an Outcomes command.
struct MadeOutcome {
  command::AttemptOutcome outcome;  // Without notices.
  std::vector<MadeNotice> notices;
  // A delay notice that is due and wanted, for a command of its own. While nobody wants one none is
  // recorded, for the policy may be another by the next attempt.
  std::vector<MadeNotice> delay_notices;
};

queue::RetryRule RetryRuleOf(const RetrySettings& settings);

class OutcomeWriter {
 public:
  OutcomeWriter(const NoticeWriter& notices, const NextHops& next_hops,
                KnownRecipientLookup is_known = nullptr)
      : notices_(notices), next_hops_(next_hops), is_known_(std::move(is_known)) {}

  const KnownRecipientLookup& is_known() const { return is_known_; }

  // `message` as committed; it holds the unit. Open recipients that policy suppresses end here,
  // whether they are among those attempted or not; a delivery stays one.
  MadeOutcome Make(const queue::MessageView& message, uint32_t unit,
                   const queue::AttemptKey& attempt,
                   const std::vector<AttemptRecipient>& recipients, const AttemptReport& report,
                   const PolicySnapshot& policy, uint64_t luck) const;

  // Whether Make() may write a delay notice. That lists the message's other units too; otherwise
  // Make() reads only `unit`.
  bool MayReportDelay(const queue::MessageView& message, uint32_t unit, const AttemptReport& report,
                      const PolicySnapshot& policy) const;

  // The delay DSN for all deferred recipients now, unless NOTIFY or the policy declines it.
  std::vector<MadeNotice> MakeDelayNotices(const queue::MessageView& message,
                                           const PolicySnapshot& policy, absl::Time now) const;

  // Ends the unit's suppressed recipients without an attempt; when the others are due stays as it
  // is. No recipients in the outcome: none is suppressed.
  MadeOutcome MakeSuppressed(const queue::MessageView& message, uint32_t unit,
                             const queue::AttemptKey& attempt, const PolicySnapshot& policy,
                             absl::Time now) const;

  // Closes the intent of an attempt that told no remote anything. The unit is due as it was, and
  // what it says of its last attempt stays true.
  MadeOutcome MakeUntried(const queue::MessageView& message, uint32_t unit,
                          const queue::AttemptKey& attempt,
                          const std::vector<AttemptRecipient>& recipients, absl::Time now) const;

  // For an intent whose outcome nobody will ever tell: open recipients go on as policy says.
  MadeOutcome MakeUnknown(const queue::MessageView& message, const queue::InDoubtUnit& unit,
                          const PolicySnapshot& policy, absl::Time now) const;

 private:
  const NoticeWriter& notices_;
  const NextHops& next_hops_;
  const KnownRecipientLookup is_known_;
};

}  // namespace holdfast::node
