// node/outbound/delivery/host_failover.h
// HostFailover decides one attempt's progress through the hosts of its destination: which
// recipients to offer to the current host, which replies to keep, and whether to try another host.
// AttemptConversation does the I/O.
//
// Recipients left open by one host go to the next in the same attempt (RFC 5321 5.1).
// smtp/client/refusal.h decides whether a reply is final. Of several replies, a recipient keeps the
// one from the latest SMTP stage, preferring a temporary to a permanent one. A refusal of our
// address outranks another host's own failure, because another address can get past it. After an
// unanswered final dot no other host is tried, because the first may have the message.
//
// Threads: thread-compatible; no clock of its own.
// Limits:  hosts are bounded by the route's plan, and by FailoverLimits.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "smtp/client/client_core.h"
#include "smtp/client/transaction.h"

namespace holdfast::node {

struct FailoverLimits {
  // No further host is tried after this time, except that a second host always is. Otherwise a slow
  // first host would prevent any failover.
  absl::Duration time_max = absl::Minutes(15);
  // Hosts that rejected the message after receiving all of it.
  uint32_t contents_max = 2;
  // Hosts that replied with a rate limit. Further hosts probably have the same operator.
  uint32_t slowed_max = 2;
};

class HostFailover {
 public:
  HostFailover(size_t recipients, absl::Time started, const FailoverLimits& limits = {});

  // Positions of the recipients for the next transaction with the current host.
  std::vector<size_t> Due() const { return PositionsIn(State::kDue); }

  // No session could be established with `remote`.
  void OnNoSession(const std::string& remote, const smtp::SessionFailure& failure);
  // The result of a transaction with the recipients at `positions`.
  void OnTransaction(const std::string& remote, const std::vector<size_t>& positions,
                     const smtp::TransactionResult& result);
  // There is no host to try. `outcome` applies to all undecided recipients.
  void OnNoRoute(const smtp::RecipientOutcome& outcome);

  // Whether another host might accept an open recipient, and the limits allow trying it.
  bool WantsNextHost(absl::Time now) const;
  // Moves to the next host; all open recipients are due again.
  void NextHost();
  // The recipients that are due are left for another attempt, and count as not attempted.
  void PostponeDue();
  std::vector<size_t> Postponed() const { return PositionsIn(State::kPostponed); }
  // The attempt ends for a local reason. Undecided recipients count as not attempted.
  void Interrupt();

  const std::vector<smtp::RecipientOutcome>& outcomes() const { return outcomes_; }
  // For each recipient, whether a host may yet accept it: one has deferred it, or `skipped_hosts`.
  std::vector<bool> OpenElsewhere(bool skipped_hosts) const;
  // The host that gave each recipient's reply; "" if none was reached.
  const std::vector<std::string>& remotes() const { return remotes_; }
  // The host whose answer got furthest; "" if none was reached.
  const std::string& remote() const;
  // Why the current host is being left, for the log.
  const std::string& last_word() const { return last_word_; }
  // No host has replied for any recipient.
  bool untouched() const;
  // Some recipients have no final result.
  bool open() const;
  // The failure lies with the hosts, not the message: they are unreachable or throttling.
  bool hosts_failed() const;

 private:
  enum class State { kDue, kAsked, kPostponed, kDecided };

  std::vector<size_t> PositionsIn(State state) const;
  void KeepIfBetter(size_t position, const std::string& remote,
                    const smtp::RecipientOutcome& outcome);
  void Keep(size_t position, const std::string& remote, const smtp::RecipientOutcome& outcome);

  const FailoverLimits limits_;
  const absl::Time started_;
  std::vector<State> states_;
  std::vector<bool> deferred_;  // By any host.
  std::vector<smtp::RecipientOutcome> outcomes_;
  std::vector<std::string> remotes_;  // The host that gave each reply.
  uint32_t hosts_ = 0;                // Hosts tried before the current one.
  uint32_t contents_refused_ = 0;
  uint32_t slowed_ = 0;
  std::string last_word_;
};

}  // namespace holdfast::node
