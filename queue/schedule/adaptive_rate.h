// queue/schedule/adaptive_rate.h
// AdaptiveRate finds the message rate that a receiver allows one source address. There is no rate
// until the first refusal. The receiver's allowance is used up at each refusal, so the deliveries
// between two refusals measure its rate. The sender stays just below that for about a minute, and
// then exceeds it faster and faster, as TCP CUBIC does.
// Threads: as its owner; pure. Times are since boot.
#pragma once

#include <absl/time/time.h>

#include <cstdint>

namespace holdfast::queue {

class AdaptiveRate {
 public:
  // How many messages may begin now. If none, it notes that the rate holds mail back.
  uint32_t Available(absl::Duration now);
  void Take() { tokens_ -= 1; }
  void GiveBack() { tokens_ += 1; }

  void OnDelivery(absl::Duration began, absl::Duration now);
  // For the first refusal of a round. With a `recovery_interval`, the rate is halved, and a tenth
  // of the full rate returns after each interval.
  void Lower(absl::Duration recovery_interval, absl::Duration now);
  // The receiver stays closed for a while after a refusal.
  void GrowSlowly() {
    if (growth_ == Growth::kSearch) growth_ = Growth::kNearLimit;
  }
  // After a long time without deliveries, which says nothing about the rate.
  void Restart(absl::Duration now);
  // Takes a rate that another node, or this one before its restart, has found.
  void Adopt(double rate, double full, absl::Duration recovery_interval, absl::Duration now);
  void Remove() { rate_ = 0; }

  // Messages per second; 0: any.
  double rate() const { return rate_; }
  // The rate before the first refusal; 0 if there never was one.
  double full() const { return full_; }
  // Over about the last ten seconds.
  double DeliveryRate(absl::Duration now) const;

 private:
  enum class Growth : uint8_t { kFast, kSearch, kNearLimit };

  void Begin(Growth growth, double base, absl::Duration now);

  double rate_ = 0;
  double full_ = 0;
  double tokens_ = 0;
  absl::Duration tokens_at_;
  absl::Duration short_at_ = -absl::InfiniteDuration();
  absl::Duration recovery_interval_;
  // Since the last refusal.
  Growth growth_ = Growth::kFast;
  double base_ = 0;
  double progress_ = 0;  // Seconds of sending at the limit.
  double accepted_ = 0;
  absl::Duration since_;
  double recent_ = 0;  // Deliveries, each weighted by its age.
  absl::Duration recent_at_;
};

}  // namespace holdfast::queue
