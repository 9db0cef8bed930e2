// queue/schedule/deferral_classifier.h
// DeferralClassifier decides from its circumstances what a temporary refusal means for one source
// address at one receiver, because receivers word their limits freely.
//
//   A 421 after as many messages as any connection has carried                 messages on one
//   The greeting, a session's first MAIL, or words about connections,
//   while other connections are open                                           connections
//   Words about a limit, or a 421                                              rate
//   Unknown words for two new messages in a row, amid deliveries               rate, until refuted
//
// The last is *confirmed* if such a message is accepted seconds later, unlike with greylisting. It
// is refuted after two rounds of refusals without that, or four in which no rate holds. The reply
// is then an ordinary deferral for an hour, unless it becomes more frequent.
// Threads: as its owner; pure. Times are since boot.
#pragma once

#include <absl/time/time.h>

#include <cstdint>

#include "queue/schedule/receiver_types.h"

namespace holdfast::queue {

class DeferralClassifier {
 public:
  struct Circumstances {
    bool is_configured = false;
    bool has_other_connections = false;
    // The receiver has accepted mail from this address in the last minute.
    bool has_worked = false;
    bool is_throttled = false;  // Some mail, for the same reply.
    absl::Duration now = {};
  };

  void OnDelivery(const ReceiverFeedback& feedback, absl::Duration now);
  // `feedback` has a deferral.
  Throttling Classify(const ReceiverFeedback& feedback, const Circumstances& around);
  // Call for each round of refusals. `is_closed`: nothing was delivered since the last one.
  // `rate_held`: see AdaptiveRate::HasHeld(). True: the reply is not about rate after all.
  bool Refutes(const Deferral& deferral, bool is_closed, bool rate_held, absl::Duration now);

  // Of the reply that is known to be about rate; 0: none.
  uint64_t rate_signature() const { return rate_signature_; }
  // The receiver's limit of messages on one connection, or UINT32_MAX.
  uint32_t MessagesMax(absl::Duration now) const {
    return now < messages_max_until_ ? messages_max_ : UINT32_MAX;
  }

 private:
  bool IsMessageLimit(const Deferral& deferral, absl::Duration now);
  bool ConcernsOneMailbox(const ReceiverFeedback& feedback, absl::Duration now);
  bool IsWidespread(const ReceiverFeedback& feedback, const Circumstances& around);

  uint64_t rate_signature_ = 0;
  // Of the last replies to a session's first MAIL, and to anything else.
  uint64_t new_session_signature_ = 0;
  uint64_t old_session_signature_ = 0;
  uint32_t longest_session_ = 0;  // In messages.
  uint32_t ended_after_ = 0;      // The same for the last sessions that the receiver ended.
  uint32_t ended_in_a_row_ = 0;
  uint32_t messages_max_ = 0;
  absl::Duration messages_max_until_ = -absl::InfiniteDuration();
  uint64_t lone_mailbox_ = 0;
  absl::Duration lone_mailbox_at_ = -absl::InfiniteDuration();

  // Doubtful replies. Greylisting accepts retries, so only first attempts are counted.
  bool has_accepted_new_mail_ = false;  // Since the last refutation.
  uint64_t last_signature_ = 0;         // Of the last first attempt; 0 if it was accepted.
  uint32_t retries_deferred_ = 0;       // Since the last delivery.
  double deferred_part_ = 0;            // Of the latest first attempts.
  uint32_t doubts_ = 0;                 // Rounds since a rate has held.
  uint64_t suspect_signature_ = 0;
  bool is_confirmed_ = false;
  absl::Duration suspected_at_ = -absl::InfiniteDuration();
  double tolerated_part_ = 0;  // For the refuted reply. It grows with each refutation.
  uint64_t refuted_signature_ = 0;
  absl::Duration refuted_until_ = -absl::InfiniteDuration();
};

}  // namespace holdfast::queue
