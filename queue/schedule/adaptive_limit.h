// queue/schedule/adaptive_limit.h
// AdaptiveLimit is the congestion control of one source address at one receiver.
//
//   - Connections start low, and grow with deliveries while they are in use. A refused connection
//     lowers them to the number that work. One more is tried only after many deliveries.
//   - A reply about rate sets or lowers a rate (adaptive_rate.h), once for all attempts that were
//     under way. After a short wait, one attempt probes the receiver.
//   - Each refused probe doubles the wait, and the receiver is then *closed*. Refusals of one or
//     two messages close nothing: that mail returns to its retry schedule. Mail that was
//     refused already has a wait of its own, so that it cannot keep other mail out.
//
// Threads: as its owner; pure. Times are since boot.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <string>
#include <vector>

#include "queue/schedule/adaptive_rate.h"
#include "queue/schedule/deferral_classifier.h"
#include "queue/schedule/receiver_types.h"

namespace holdfast::queue {

class AdaptiveLimit {
 public:
  // When an attempt ends.
  struct Load {
    absl::Duration began;
    uint32_t busy = 0;            // Connections in use, including its own.
    uint32_t others_open = 0;     // Other connections, including idle ones.
    bool works_for_peer = false;  // Another node delivers there from the same address.
    absl::Duration any_delivery = -absl::InfiniteDuration();  // The last, from any address.
  };

  explicit AdaptiveLimit(const Receiver& receiver);

  // How many messages may begin now, if there are connections for them.
  uint32_t Messages(absl::Duration now);
  void OnBegin(absl::Duration now);
  ThrottleVerdict OnEnd(const Receiver& receiver, const ReceiverFeedback& feedback,
                        const Load& load, absl::Duration now);
  // Positive if a retry for this mailbox must leave the next probe to other mail.
  absl::Duration RepeatWait(uint64_t mailbox, absl::Duration now) const;
  // Mail for this domain waits. It probes at once if all refusals were for one other domain.
  void OnDomain(uint64_t domain);
  // Forgets what the receiver has said.
  void Reset(const Receiver& receiver);
  // The next probe may begin now.
  void EndWait() { wait_until_ = repeat_until_ = -absl::InfiniteDuration(); }

  uint32_t connections() const { return connections_; }
  bool has_connection_limit() const { return refused_above_ > 0; }
  // Rounds of refusals since the last delivery.
  uint32_t rounds() const { return rounds_; }
  bool is_closed() const { return rounds_ > 1; }
  absl::Duration wait_until() const { return wait_until_; }
  absl::Duration last_delivery() const { return last_delivery_; }
  // The last throttling reply; empty if there was none.
  const std::string& reply() const { return reply_; }
  AdaptiveRate& rate() { return rate_; }
  const AdaptiveRate& rate() const { return rate_; }
  const DeferralClassifier& classifier() const { return classifier_; }

 private:
  void OnDelivery(const Receiver& receiver, const Load& load, absl::Duration now);
  void GrowConnections(const Receiver& receiver, uint32_t busy);
  void LowerConnections(const Deferral& deferral, uint32_t working);
  // For kRate and kUnavailable. May change the verdict's kind.
  void Slow(const Receiver& receiver, const ReceiverFeedback& feedback, const Load& load,
            absl::Duration now, ThrottleVerdict* verdict);
  // The automatic pauses deal with a block first, and move the mail if another address works.
  void OnBlock(const Receiver& receiver, const ReceiverFeedback& feedback, const Load& load,
               absl::Duration now);
  void Wait(const Receiver& receiver, const Load& load, absl::Duration now);

  DeferralClassifier classifier_;
  AdaptiveRate rate_;
  uint32_t connections_;
  uint32_t refused_above_ = 0;  // 0: no connection was refused.
  uint64_t refusal_signature_ = 0;
  uint32_t failed_increases_ = 0;
  uint32_t credit_ = 0;  // Deliveries at the limit since it changed.

  uint32_t rounds_ = 0;
  bool was_closed_ = false;                  // For long, before the last delivery.
  std::vector<uint64_t> refused_mailboxes_;  // The latest, until they accept mail.
  uint32_t newly_refused_ = 0;               // Mailboxes, since the last delivery.
  uint32_t repeat_rounds_ = 0;
  absl::Duration repeat_until_ = -absl::InfiniteDuration();
  absl::Duration round_began_ = -absl::InfiniteDuration();
  absl::Duration wait_until_ = -absl::InfiniteDuration();
  absl::Duration probe_began_ = -absl::InfiniteDuration();
  absl::Duration last_delivery_ = -absl::InfiniteDuration();
  absl::Duration blocked_since_ = -absl::InfiniteDuration();
  std::string reply_;
};

}  // namespace holdfast::queue
