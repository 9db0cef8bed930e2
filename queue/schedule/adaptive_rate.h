// queue/schedule/adaptive_rate.h
// AdaptiveRate finds the message rate that a receiver allows in one scope, from its first refusal.
//
//   - After a refusal, one attempt probes the receiver. While probes are refused, the scope is
//     *closed*, and the wait is half the time that this has lasted.
//   - The rate starts low, and doubles with deliveries until the next refusal.
//   - The receiver's allowance is used up at each refusal, so the deliveries between two of them
//     measure its rate. The rate stays there for about a minute, then doubles again.
//   - A reply that may not be about rate slows mail less, because slower mail may gain nothing.
//
// Threads: as its owner; pure. Times are since boot.
#pragma once

#include <absl/time/time.h>

#include <cstdint>

#include "queue/schedule/receiver_types.h"

namespace holdfast::queue {

class AdaptiveRate {
 public:
  struct Refusal {
    absl::Duration began;   // Its attempt.
    uint32_t attempts = 0;  // Earlier ones of that mail, if the receiver has refused it before.
    double full_rate = 0;   // For Receiver::recovery_interval.
    absl::Duration lasted = {};     // For so long, the receiver has refused all mail.
    bool is_doubted = false;        // It may concern a narrower scope, so its rate is not held.
    bool may_be_unrelated = false;  // Deferral::is_doubtful(): it may not be about rate at all.
  };

  // How many messages may begin now. If none, it notes that the rate holds mail back.
  uint32_t Available(absl::Duration now);
  void OnBegin(absl::Duration now);
  // `used`: the attempt has reached the receiver.
  void OnEnd(absl::Duration began, bool used);
  void OnDelivery(absl::Duration began, absl::Duration now);
  // For a refusal that IsNew(). A message that was refused before may itself be the cause. So it
  // lengthens only the wait of such mail, and at its third refusal measures nothing.
  void OnRefusal(const Receiver& receiver, const Refusal& refusal, absl::Duration now);
  // Starts from a rate that another node, or this one before its restart, has found.
  void Adopt(const Receiver& receiver, double rate, double full_rate, absl::Duration now);
  // Shares the next probe of `other`, which has just been refused.
  void WaitBefore(const AdaptiveRate& other);
  // Leaves the receiver's allowance to the next probe of `other`, in case both share it.
  void YieldTo(const AdaptiveRate& other);
  // Waits at most until `time`.
  void EndWait(absl::Duration time = -absl::InfiniteDuration());

  // Attempts that were under way at a refusal add nothing to it.
  bool IsNew(absl::Duration began) const { return began > refused_at_; }
  // Whether it was holding mail back shortly before that attempt began.
  bool WasBinding(absl::Duration began) const;
  // Whether the receiver has accepted the measured rate for as long as it was kept.
  bool HasHeld(absl::Duration now) const;
  bool IsObsolete(absl::Duration now) const;

  double rate() const { return rate_; }
  uint32_t rounds() const { return rounds_; }
  absl::Duration wait_until() const { return wait_until_; }
  absl::Duration repeat_until() const { return repeat_until_; }
  absl::Duration refused_at() const { return refused_at_; }
  absl::Duration limited_at() const { return limited_at_; }

 private:
  static constexpr absl::Duration kNever = -absl::InfiniteDuration();

  void Restart();
  void Lower(const Refusal& refusal, absl::Duration now);

  double rate_ = 0;
  double held_ = 0;  // The last measured rate.
  double tokens_ = 0;
  absl::Duration tokens_at_;
  absl::Duration limited_at_ = kNever;
  absl::Duration hold_until_ = kNever;
  // With a Receiver::recovery_interval, which replaces measurement and doubling.
  absl::Duration recovery_interval_;
  double full_rate_ = 0;

  // Since the first refusal after a delivery.
  absl::Duration since_;
  double accepted_ = 0;
  double idle_seconds_ = 0;

  uint32_t rounds_ = 0;
  absl::Duration refused_at_ = kNever;
  absl::Duration refused_began_ = kNever;
  absl::Duration wait_until_ = kNever;
  absl::Duration repeat_until_ = kNever;
  absl::Duration probe_began_ = kNever;
};

}  // namespace holdfast::queue
