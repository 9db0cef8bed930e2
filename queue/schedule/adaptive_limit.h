// queue/schedule/adaptive_limit.h
// AdaptiveLimit is the congestion control of one source address at one receiver.
//
//   - Connections start at five, and each delivery adds one. A refused connection lowers them to
//     the number that work, and one more is tried after a minute.
//   - A reply about rate throttles the narrowest scope that explains it (throttles.h).
//   - Where a limit is known, unused connections have to be earned again: see Window().
//   - deferral_classifier.h tells the two apart, and both from ordinary deferrals.
//
// Threads: as its owner; pure. Times are since boot.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <string>
#include <vector>

#include "queue/schedule/deferral_classifier.h"
#include "queue/schedule/receiver_types.h"
#include "queue/schedule/throttles.h"

namespace holdfast::queue {

class AdaptiveLimit {
 public:
  // When an attempt ends.
  struct Load {
    uint32_t busy = 0;         // Connections in use, including its own.
    uint32_t others_open = 0;  // Other connections, including idle ones.
    // Another node delivers there from the same address or account.
    bool works_for_peer = false;
    uint32_t peer_connections = 0;
    absl::Duration any_delivery = -absl::InfiniteDuration();  // The last, from any address.
    // The earliest block that has closed an address.
    absl::Duration any_closed_since = absl::InfiniteDuration();
  };

  explicit AdaptiveLimit(const Receiver& receiver);

  void OnBegin(const Scope& mail, absl::Duration now);
  ThrottleVerdict OnEnd(const Receiver& receiver, const ReceiverLease& lease,
                        const ReceiverFeedback& feedback, const Load& load, absl::Duration now);
  // See AdaptiveRate. Does nothing if this address was throttled before.
  void Adopt(const Receiver& receiver, double rate, double full_rate, absl::Duration now);
  // Forgets what the receiver has said.
  void Reset(const Receiver& receiver);
  ThrottleState StateOf(const Throttle* throttle) const;

  bool HasRefused(uint64_t mailbox) const;

  uint32_t connections() const { return connections_; }
  bool has_connection_limit() const { return refusal_signature_ != 0; }
  // Whether the receiver is known to limit any mail of this address.
  bool is_limited() const {
    return is_refusing() || has_connection_limit() || !throttles_.all().empty();
  }
  // The connections that recent deliveries justify at such a receiver; `busy` are in use. It is one
  // after a refusal, grows with each delivery, and shrinks when less than half is used.
  uint32_t Window(uint32_t busy, absl::Duration now);
  // When the block began that has closed this address; infinite if there is none.
  absl::Duration ClosedByBlockSince() const;
  absl::Duration last_delivery() const { return last_delivery_; }
  // Messages per second, over about the last ten seconds.
  double DeliveryRate(absl::Duration now) const;
  // The last throttling reply; empty if there was none.
  const std::string& reply() const { return reply_; }
  Throttles& throttles() { return throttles_; }
  const Throttles& throttles() const { return throttles_; }
  const DeferralClassifier& classifier() const { return classifier_; }

 private:
  // Mail was throttled or blocked, and none has been delivered since.
  bool is_refusing() const { return last_refusal_ > last_delivery_; }
  void OnDelivery(const Receiver& receiver, const ReceiverLease& lease, const Load& load,
                  absl::Duration now);
  // Returns whether it was refused before.
  bool NoteRefused(uint64_t mailbox);
  // For kRate and kUnavailable. May change the verdict's kind.
  void Slow(const Receiver& receiver, const ReceiverLease& lease, const ReceiverFeedback& feedback,
            const Load& load, absl::Duration now, ThrottleVerdict* verdict);
  // The automatic pauses deal with a block first, and move the mail if another address works.
  void OnBlock(const Receiver& receiver, const ReceiverLease& lease,
               const ReceiverFeedback& feedback, const Load& load, absl::Duration now);

  DeferralClassifier classifier_;
  Throttles throttles_;
  uint32_t connections_;
  uint64_t refusal_signature_ = 0;  // Of the reply that has lowered them; 0: none.
  uint32_t peer_connections_ = 0;   // The most since they last fell.
  absl::Duration grow_after_ = -absl::InfiniteDuration();
  uint32_t window_ = 1;
  absl::Duration window_used_at_ = -absl::InfiniteDuration();

  double recent_ = 0;  // Deliveries, each weighted by its age.
  absl::Duration last_delivery_ = -absl::InfiniteDuration();
  absl::Duration last_refusal_ = -absl::InfiniteDuration();
  absl::Duration refusing_since_;
  double full_rate_ = 0;
  absl::Duration blocked_since_ = -absl::InfiniteDuration();
  uint32_t blocked_mailboxes_ = 0;
  std::vector<uint64_t> refused_mailboxes_;  // The latest, until they accept mail.
  std::string reply_;
};

}  // namespace holdfast::queue
