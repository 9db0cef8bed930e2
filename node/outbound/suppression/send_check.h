// node/outbound/suppression/send_check.h
// SendCheck decides, just before each attempt of our clients' mail, whether a recipient is
// suppressed, and makes its tokens. It reads this node's replica of the tables.
//
// An attempt of mail in a stream first waits, in Await(), until
//  - for bulk mail, the replica is known to lack nothing older than kSuppressionStalenessMax;
//  - for mail with tokens, the row that they refer to is replicated. The first attempt writes it.
//  - for bulk mail, a possible mass failure at its destination has been decided (mass_failure.h).
//
// Threads:  owned by the apply context.
// Lifetime: the store and the clock outlive it.
// Limits:   one waiting callback for each attempt; each waits for at most two seconds.
#pragma once

#include <absl/time/time.h>

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/status.h"
#include "node/outbound/suppression/recent_outcomes.h"
#include "node/outbound/suppression/recipient_tokens.h"
#include "node/outbound/suppression/suppression_scope.h"
#include "node/outbound/suppression/token.h"

namespace holdfast::node {

class TableStore;

inline constexpr absl::Duration kSuppressionStalenessMax = absl::Seconds(5);

// These hold what the check has found for one attempt. Recipients are named by their index in the
// message.
struct TableAttempt {
  CheckedMail mail;
  std::map<uint32_t, std::string> suppressed = {};  // With the text for their outcome.
};
struct StreamAttempt {
  MailOrigin origin;
  std::set<uint32_t> counted = {};  // Their delivery ends a series of bounces.
};

class SendCheck {
 public:
  struct Verdict {
    bool counted = false;
    std::shared_ptr<const RecipientTokens> tokens;  // Null: nothing is added.
  };

  SendCheck(TableStore& tables, const Clock& clock) : tables_(tables), clock_(clock) {}

  // Call before the node starts. `keys` outlives the last attempt.
  void SetKeys(TokenKeys* keys) { keys_ = keys; }
  TokenKeys* keys() const { return keys_; }
  const std::shared_ptr<RecentOutcomes>& outcomes() const { return outcomes_; }

  // Calls `done` once, inside the call or from Tick(). False: the wait has timed out, so the
  // attempt must not begin. `stream` is null if the policy no longer has it.
  void Await(const MailOrigin& origin, const StreamSettings* stream,
             const RecentOutcomes::Flow& flow, std::function<void(bool)> done);
  // An error of the next two means that the mail must be deferred, and says why.
  // Why the recipient is suppressed; empty if the mail may be sent.
  absl::StatusOr<std::string> WhySuppressed(const CheckedMail& mail, std::string_view address,
                                            const SuppressionRules& rules) const;
  // For a recipient of mail in a stream. `sender`: see MakeRecipientTokens().
  absl::StatusOr<Verdict> Check(const MailOrigin& origin, const StreamSettings* stream,
                                const queue::QueueId& queue_id, std::string_view address,
                                const std::optional<std::string>& sender = std::nullopt) const;
  // Bulk mail is due, and the replica may be stale. Schedulers should not grant it meanwhile.
  bool bulk_must_wait() const;

  // Every 50 ms or so.
  void Tick();

 private:
  struct Waiting {
    MailOrigin origin;
    RecentOutcomes::Flow flow;
    bool needs_tokens = false;
    absl::Duration until;
    std::function<void(bool)> done;
  };

  bool IsCurrent() const;
  // Each also starts what is missing.
  bool IsReady(const MailOrigin& origin, const RecentOutcomes::Flow& flow, bool needs_tokens);
  bool HasOrigin(const MailOrigin& origin);
  bool WaitsForKey();
  void Confirm();

  TableStore& tables_;
  const Clock& clock_;
  TokenKeys* keys_ = nullptr;
  const std::shared_ptr<RecentOutcomes> outcomes_ = std::make_shared<RecentOutcomes>();
  std::vector<Waiting> waiting_;
  // Times are by Clock::SinceBoot(). The first is when the last confirmed request was made.
  const std::shared_ptr<std::atomic<int64_t>> confirmed_us_ =
      std::make_shared<std::atomic<int64_t>>(INT64_MIN / 2);
  absl::Duration asked_ = -absl::InfiniteDuration();
  absl::Duration bulk_seen_ = -absl::InfiniteDuration();
  absl::Duration key_awaited_since_ = absl::InfiniteDuration();
  absl::Duration next_warning_ = -absl::InfiniteDuration();
  std::map<std::string, absl::Duration> origins_proposed_;  // By id, during the last second.
};

}  // namespace holdfast::node
