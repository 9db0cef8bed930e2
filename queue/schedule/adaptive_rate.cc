#include "queue/schedule/adaptive_rate.h"

#include <algorithm>
#include <cmath>

namespace holdfast::queue {
namespace {

constexpr double kRateWindowSeconds = 10;
constexpr double kPacingSeconds = 0.2;  // The burst, which covers the scheduler's ticks.
constexpr double kLowestRate = 1.0 / 60;
constexpr double kFullRateMin = 1;
constexpr absl::Duration kRateLifetime = absl::Hours(1);

// The first refusal ends a burst, so the rate until then is too high.
constexpr double kFirstPart = 0.75;
// Fewer deliveries than at this rate are no measurement.
constexpr double kMeasurableRate = 2;
constexpr double kFastGrowthPerDelivery = 0.1;
// A measurement far below the current rate includes time in which the allowance was not used.
constexpr double kCrediblePart = 0.7;
constexpr double kLowestPart = 0.4;
constexpr double kNearPart = 0.95;
constexpr double kGrowthSeconds = 60;
// At low rates a refusal would otherwise follow every few messages.
constexpr double kSecondsPerDeliveryMax = 1;

}  // namespace

uint32_t AdaptiveRate::Available(absl::Duration now) {
  if (rate_ > 0 && recovery_interval_ > absl::ZeroDuration()) {
    rate_ = base_ + full_ / 10 * static_cast<double>((now - since_) / recovery_interval_);
    if (rate_ >= full_ * 0.999) Remove();
  } else if (rate_ > 0 && now - since_ > kRateLifetime) {
    if (now - short_at_ > kRateLifetime) Remove();
  }
  if (rate_ == 0) return UINT32_MAX;
  tokens_ = std::min(tokens_ + rate_ * absl::ToDoubleSeconds(now - tokens_at_),
                     1 + rate_ * kPacingSeconds);
  tokens_at_ = now;
  if (tokens_ >= 1) return static_cast<uint32_t>(tokens_);
  short_at_ = now;
  return 0;
}

double AdaptiveRate::DeliveryRate(absl::Duration now) const {
  const double age = absl::ToDoubleSeconds(now - recent_at_);
  return recent_ * std::exp(-age / kRateWindowSeconds) / kRateWindowSeconds;
}

void AdaptiveRate::OnDelivery(absl::Duration began, absl::Duration now) {
  recent_ = DeliveryRate(now) * kRateWindowSeconds + 1;
  recent_at_ = now;
  accepted_ += 1;
  if (rate_ == 0 || began < since_ || recovery_interval_ > absl::ZeroDuration()) return;
  if (short_at_ < began - absl::Seconds(kPacingSeconds)) return;
  progress_ += std::min(1 / rate_, kSecondsPerDeliveryMax);
  const double time = progress_ / kGrowthSeconds;
  const double cubic = time + time * time * time;
  const double fast = rate_ + kFastGrowthPerDelivery * std::min(rate_, 1.0);
  switch (growth_) {
    case Growth::kFast:
      rate_ = fast;
      break;
    case Growth::kSearch:
      rate_ = std::min(fast, base_ * std::exp(cubic - time / 2));
      break;
    case Growth::kNearLimit:
      rate_ = std::min(fast, base_ * std::exp((1 - kNearPart) * cubic));
      break;
  }
}

void AdaptiveRate::Begin(Growth growth, double base, absl::Duration now) {
  growth_ = growth;
  rate_ = base_ = std::max(base, kLowestRate);
  progress_ = accepted_ = tokens_ = 0;
  since_ = tokens_at_ = now;
}

void AdaptiveRate::Lower(absl::Duration recovery_interval, absl::Duration now) {
  recovery_interval_ = recovery_interval;
  const double recent = DeliveryRate(now);
  full_ = rate_ == 0 ? std::max(recent, kFullRateMin) : std::max(full_, rate_);
  if (recovery_interval > absl::ZeroDuration()) {
    return Begin(Growth::kSearch, (rate_ == 0 ? full_ : rate_) / 2, now);
  }
  if (rate_ == 0) {
    return Begin(recent < kMeasurableRate ? Growth::kFast : Growth::kSearch,
                 std::max(recent * kFirstPart, kFullRateMin / 2), now);
  }
  const double measured = accepted_ / std::max(absl::ToDoubleSeconds(now - since_), 0.1);
  if (measured >= rate_ * kCrediblePart) {
    return Begin(Growth::kNearLimit, std::min(measured, rate_) * kNearPart, now);
  }
  Begin(Growth::kSearch, std::max(measured, rate_ * kLowestPart), now);
}

void AdaptiveRate::Restart(absl::Duration now) {
  if (rate_ > 0 && recovery_interval_ == absl::ZeroDuration()) {
    Begin(growth_ == Growth::kFast ? Growth::kFast : Growth::kSearch, rate_ / 2, now);
  }
}

void AdaptiveRate::Adopt(double rate, double full, absl::Duration recovery_interval,
                         absl::Duration now) {
  recovery_interval_ = recovery_interval;
  full_ = full;
  Begin(Growth::kSearch, rate, now);
  tokens_ = 1;
}

}  // namespace holdfast::queue
