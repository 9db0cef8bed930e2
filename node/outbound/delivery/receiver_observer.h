// node/outbound/delivery/receiver_observer.h
// ReceiverObserver collects what one attempt tells the adaptive limit of its receiver, and decides
// when the attempt asks no further host: those of one receiver share its limits, so each would be
// a further refusal.
// Threads: thread-compatible; pure. Lifetime: the task outlives it.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "node/outbound/delivery/attempt.h"
#include "queue/schedule/receiver_types.h"
#include "smtp/client/client_core.h"

namespace holdfast::node {

// nullopt if the outcome cannot be throttling. `has_mailboxes`: a primary or an LMTP server.
std::optional<queue::Deferral> DeferralOf(const smtp::RecipientOutcome& one, bool has_mailboxes);

class ReceiverObserver {
 public:
  ReceiverObserver(const AttemptTask& task, const RouteSettings& route);

  void OnNoSession(const smtp::Endpoint& host, const smtp::SessionFailure& failure);
  // `messages`: on its connection, including this one. Recipients that a 421 about rate has left
  // for a new connection are deferred instead.
  void OnTransaction(uint32_t messages, smtp::TransactionResult* result);
  void OnLeftOpen() { feedback_.left_open = true; }

  bool stops() const { return stops_; }
  // The receiver has too many connections, so this one is not to be kept.
  bool is_surplus() const { return is_surplus_; }
  // A host that refused the session or named a limit, if another one, earlier or later in the
  // attempt, has accepted the mail or answered about a recipient.
  std::optional<smtp::Endpoint> bypassed() const;
  // `outcomes`: those of the whole attempt.
  queue::ReceiverFeedback Feedback(const std::vector<smtp::RecipientOutcome>& outcomes) const;

 private:
  void OnDeferral(const smtp::Endpoint& host, queue::Deferral deferral);

  const AttemptTask& task_;
  const bool is_configured_;
  const bool has_mailboxes_;
  queue::ReceiverFeedback feedback_;
  std::optional<smtp::Endpoint> refusing_;
  std::optional<smtp::Endpoint> working_;
  bool stops_ = false;
  bool is_surplus_ = false;
};

}  // namespace holdfast::node
