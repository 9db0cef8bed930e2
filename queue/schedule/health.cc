#include "queue/schedule/health.h"

#include <algorithm>
#include <utility>

namespace holdfast::queue {
namespace {

constexpr uint32_t kDoublingsMax = 20;

}  // namespace

bool Health::OnAnswered(const HealthOptions& options, uint32_t limit, bool has_others,
                        absl::Duration now) {
  // Another host may have answered.
  const bool is_back = !has_others || failures_ == 0;
  const bool backoff_ended = is_back && (IsProbed(options) || backoff_until_ > now);
  if (is_back) Wake();
  if (ceiling_ != kNoCeiling && now >= ceiling_since_ + options.raise_interval) {
    ceiling_since_ = now;
    if (++ceiling_ >= limit) ceiling_ = kNoCeiling;
  }
  if (is_back && ceiling_ == kNoCeiling) why_.clear();
  const uint32_t most = std::min(std::max(limit, options.concurrency_initial), ceiling_);
  concurrency_ = std::min(concurrency_ + 1, most);
  return backoff_ended;
}

void Health::BackOffFor(absl::Duration delay, std::string why, absl::Duration now) {
  backoff_since_ = now;
  backoff_until_ = now + delay;
  why_ = std::move(why);
}

bool Health::OnUnreachable(const HealthOptions& options, const BackoffBounds& bounds,
                           std::string why, absl::Duration began, absl::Duration now,
                           uint64_t random_bits) {
  // Attempts that began before the backoff add no information.
  if (began < backoff_since_ || backoff_until_ > now) return false;
  ++failures_;
  concurrency_ = std::max(concurrency_, 2u) - 1;
  if (failures_ < options.failures_to_rest) return false;
  backoff_ =
      backoff_ == absl::ZeroDuration() ? std::min(options.rest_first, bounds.first) : backoff_ * 2;
  backoff_ = std::min({backoff_, options.rest_max, bounds.longest});
  pauses_ = false;
  // Subtract up to 10% of jitter, so that nodes do not all retry at once and no bound is exceeded.
  BackOffFor(backoff_ - backoff_ / 1000 * static_cast<int64_t>(random_bits % 101), std::move(why),
             now);
  return true;
}

bool Health::OnTooMany(const HealthOptions& options, const BackoffBounds& bounds, std::string why,
                       uint32_t running, absl::Duration began, absl::Duration now) {
  // The host is up. Attempts that began before the last pause belong to the same burst.
  failures_ = 0;
  if (began < backoff_since_) return false;
  ceiling_ = std::max(std::min(concurrency_, running) / 2, 1u);
  concurrency_ = ceiling_;
  ceiling_since_ = now;
  pauses_ = true;
  const absl::Duration pause = options.pause_first * (1 << std::min(refusals_++, kDoublingsMax));
  BackOffFor(std::min({pause, options.rest_max, bounds.longest}), std::move(why), now);
  return true;
}

void Health::Wake() {
  failures_ = 0;
  refusals_ = 0;
  backoff_ = absl::ZeroDuration();
  backoff_until_ = -absl::InfiniteDuration();
  if (ceiling_ == kNoCeiling) why_.clear();
}

absl::Duration Health::BackoffUntil(const BackoffBounds& bounds) const {
  if (bounds.has_others && !pauses_) return -absl::InfiniteDuration();
  return std::min(backoff_until_, backoff_since_ + bounds.longest);
}

uint32_t Health::Concurrency(const HealthOptions& options, bool has_others) const {
  return IsProbed(options) && !has_others ? 1 : std::max(concurrency_, 1u);
}

bool Health::IsForgettable(const HealthOptions& options) const {
  return failures_ == 0 && refusals_ == 0 && ceiling_ == kNoCeiling &&
         concurrency_ >= options.concurrency_initial;
}

}  // namespace holdfast::queue
