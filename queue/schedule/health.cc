#include "queue/schedule/health.h"

#include <algorithm>
#include <utility>

namespace holdfast::queue {

bool Health::OnAnswered(const HealthOptions& options, uint32_t limit, bool has_others,
                        absl::Duration now) {
  // Another host may have answered.
  const bool is_back = !has_others || failures_ == 0;
  const bool backoff_ended = is_back && (IsProbed(options) || backoff_until_ > now);
  if (is_back) Wake();
  concurrency_ = std::min(concurrency_ + 1, std::max(limit, options.concurrency_initial));
  return backoff_ended;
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
  backoff_since_ = now;
  why_ = std::move(why);
  // Subtract up to 10% of jitter, so that nodes do not all retry at once and no bound is exceeded.
  backoff_until_ = now + backoff_ - backoff_ / 1000 * static_cast<int64_t>(random_bits % 101);
  return true;
}

void Health::Wake() {
  failures_ = 0;
  backoff_ = absl::ZeroDuration();
  backoff_until_ = -absl::InfiniteDuration();
  why_.clear();
}

absl::Duration Health::BackoffUntil(const BackoffBounds& bounds) const {
  if (bounds.has_others) return -absl::InfiniteDuration();
  return std::min(backoff_until_, backoff_since_ + bounds.longest);
}

uint32_t Health::Concurrency(const HealthOptions& options, bool has_others) const {
  return IsProbed(options) && !has_others ? 1 : std::max(concurrency_, 1u);
}

bool Health::IsForgettable(const HealthOptions& options) const {
  return failures_ == 0 && concurrency_ >= options.concurrency_initial;
}

}  // namespace holdfast::queue
