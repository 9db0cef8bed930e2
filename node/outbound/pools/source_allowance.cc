#include "node/outbound/pools/source_allowance.h"

#include <algorithm>
#include <cmath>

#include "base/text.h"
#include "queue/state/source_rows.h"

namespace holdfast::node {
namespace {

constexpr double kSecondsPerDay = 86'400;
constexpr uint64_t kUsedPercentToGrow = 70;
constexpr uint64_t kDeferredPercentToGrow = 5;
// Allowance that was not used earlier in the day is sent at this multiple of the even pace.
constexpr double kCatchUpFactor = 6;
constexpr double kWarmUpBurstPart = 1.0 / 24;
constexpr double kRateBurstSeconds = 6;

constexpr uint32_t kFullPermille = 1000;
constexpr uint32_t kRecoveryPermille = 100;
constexpr uint32_t kThrottledPermilleMin = 10;
constexpr absl::Duration kRateRecordInterval = absl::Seconds(5);
constexpr uint32_t kFailuresToPause = 3;
constexpr absl::Duration kRepeatedPauseMax = absl::Minutes(15);

// Three times the last pause, unless that has ended long ago.
absl::Duration RepeatedPause(const command::SourceRestriction& last, absl::Time now) {
  const absl::Time end = absl::FromUnixMicros(last.paused_until_us());
  if (now > end + kRepeatedPauseMax) return absl::ZeroDuration();
  return std::min(3 * (end - absl::FromUnixMicros(last.changed_us())), kRepeatedPauseMax);
}

double ConfiguredRate(const SourceRequest& request) {
  return request.rate ? request.rate->count / absl::ToDoubleSeconds(request.rate->per) : 0;
}

double WarmUpRate(uint64_t daily) {
  return static_cast<double>(daily) * kCatchUpFactor / kSecondsPerDay;
}

bool IsSameDay(int64_t time_us, absl::Time now) {
  // A later day counts too: another node's clock may be ahead.
  return queue::DayNumber(time_us) >= queue::DayNumber(absl::ToUnixMicros(now));
}

// How long to wait for one of `tokens`, which grow by `rate` per second.
absl::Duration WaitForToken(double tokens, double rate, size_t reserved, size_t nodes) {
  const double share = std::max(1.0, std::floor(tokens / static_cast<double>(nodes)));
  if (tokens >= 1 && static_cast<double>(reserved) < share) return absl::ZeroDuration();
  return std::max(absl::Seconds((1 - tokens) / rate), absl::Milliseconds(1));
}

}  // namespace

std::optional<uint64_t> WarmUpAllowance(const WarmUpSettings& warm_up, uint32_t step) {
  uint64_t allowance = warm_up.first_day;
  for (uint32_t i = 0; i < step && allowance <= warm_up.last_day; ++i) {
    allowance += std::max<uint64_t>(allowance * warm_up.growth_percent / 100, 1);
  }
  return allowance <= warm_up.last_day ? std::optional(allowance) : std::nullopt;
}

uint32_t WarmUpStep(const WarmUpSettings& warm_up, const queue::rows::SourceRow& usage,
                    absl::Time now) {
  const uint32_t step = usage.warm_up_step();
  const std::optional<uint64_t> allowance = WarmUpAllowance(warm_up, step);
  if (!allowance || IsSameDay(usage.last_us(), now)) return step;
  const bool grows = usage.intents() * 100 >= *allowance * kUsedPercentToGrow &&
                     usage.deferrals() * 100 <= usage.intents() * kDeferredPercentToGrow;
  return grows ? step + 1 : step;
}

uint32_t ThrottlePermille(const command::SourceRestriction& restriction,
                          const ShapingSettings& shaping, absl::Time now) {
  if (restriction.throttled_us() == 0) return kFullPermille;
  const absl::Duration since = now - absl::FromUnixMicros(restriction.throttled_us());
  const auto intervals =
      static_cast<uint32_t>(std::clamp<int64_t>(since / shaping.recovery_interval, 0, 10));
  return std::min(restriction.level_permille() + intervals * kRecoveryPermille, kFullPermille);
}

uint32_t SourceAllowance::Step(const SourceLimits& limits, absl::Time now) const {
  return limits.warm_up ? WarmUpStep(*limits.warm_up, usage_, now) : usage_.warm_up_step();
}

std::optional<uint64_t> SourceAllowance::Daily(const SourceLimits& limits, absl::Time now) const {
  return limits.warm_up ? WarmUpAllowance(*limits.warm_up, Step(limits, now)) : std::nullopt;
}

bool SourceAllowance::IsLimited(const SourceLimits& limits, absl::Time now) const {
  return ConfiguredRate(limits.request) > 0 || Daily(limits, now).has_value();
}

void SourceAllowance::Observe(const queue::rows::SourceRow& usage, const SourceLimits& limits,
                              absl::Time now) {
  // After a restart, tokens have accumulated only since the last message.
  const bool is_first = observed_ == absl::InfinitePast();
  const absl::Time since = is_first ? absl::FromUnixMicros(usage.last_us()) : observed_;
  const double seconds = std::max(absl::ToDoubleSeconds(now - since), 0.0);
  const bool has_grown = !is_first && usage.attempts() > usage_.attempts();
  const double sent = has_grown ? static_cast<double>(usage.attempts() - usage_.attempts()) : 0;
  const command::SourceRestriction own = restriction();
  usage_ = usage;
  if (own.changed_us() > restriction().changed_us()) *usage_.mutable_restriction() = own;
  observed_ = now;

  // What was sent within the last burst's time is not covered by the tokens that came before it.
  const double idle = absl::ToDoubleSeconds(now - absl::FromUnixMicros(usage.last_us()));
  const auto refill = [&](double tokens, double rate, double burst) {
    if (rate <= 0) return 0.0;
    const double most = std::max(burst, 1.0);
    const double spent = std::max(std::min(sent, most) - std::max(idle, 0.0) * rate, 0.0);
    return std::clamp(tokens + seconds * rate - sent, -most - 10, most - spent);
  };
  const double rate = ConfiguredRate(limits.request);
  rate_tokens_ = refill(rate_tokens_, rate, rate * kRateBurstSeconds);
  const uint64_t daily = Daily(limits, now).value_or(0);
  warm_up_tokens_ =
      refill(warm_up_tokens_, WarmUpRate(daily), static_cast<double>(daily) * kWarmUpBurstPart);
}

SourceAllowance::Wait SourceAllowance::Check(const SourceLimits& limits, size_t reserved,
                                             size_t nodes, absl::Time now) const {
  const absl::Duration paused = absl::FromUnixMicros(restriction().paused_until_us()) - now;
  if (paused > absl::ZeroDuration()) return {paused, format("paused: {}", restriction().reason())};
  if (const std::optional<uint64_t> daily = Daily(limits, now)) {
    const auto all = static_cast<double>(*daily);
    const uint64_t used = IsSameDay(usage_.last_us(), now) ? usage_.intents() : 0;
    const double day_part =
        std::fmod(absl::ToDoubleSeconds(now - absl::UnixEpoch()), kSecondsPerDay) / kSecondsPerDay;
    const double so_far = std::min(all, std::ceil(all * (day_part + kWarmUpBurstPart)));
    const double left = so_far - static_cast<double>(used);
    const absl::Duration wait =
        std::max(WaitForToken(left, all / kSecondsPerDay, reserved, nodes),
                 WaitForToken(warm_up_tokens_, WarmUpRate(*daily), reserved, nodes));
    if (wait > absl::ZeroDuration()) {
      return {wait, format("warming up: {} of today's {} messages are sent, and the rest is "
                           "spread over the day",
                           used, *daily)};
    }
  }
  const double rate = ConfiguredRate(limits.request);
  if (rate <= 0) return {};
  const absl::Duration wait = WaitForToken(rate_tokens_, rate, reserved, nodes);
  if (wait == absl::ZeroDuration()) return {};
  return {wait, "at its address_message_rate"};
}

void SourceAllowance::Stamp(const std::string& reason, absl::Time now) {
  usage_.mutable_restriction()->set_changed_us(
      std::max(absl::ToUnixMicros(now), restriction().changed_us() + 1));
  usage_.mutable_restriction()->set_reason(reason);
}

bool SourceAllowance::OnRate(const FoundRate& found, absl::Time now) {
  if (found.full == 0 || restriction().paused_until_us() > absl::ToUnixMicros(now)) return false;
  const double part = found.rate == 0 ? 1 : std::min(found.rate / found.full, 1.0);
  const uint32_t level =
      std::max(static_cast<uint32_t>(part * kFullPermille), kThrottledPermilleMin);
  const int64_t recorded_us = restriction().throttled_us();
  if (level == (recorded_us == 0 ? kFullPermille : restriction().level_permille())) return false;
  if (!found.was_lowered && level < kFullPermille &&
      now - absl::FromUnixMicros(recorded_us) < kRateRecordInterval) {
    return false;
  }
  command::SourceRestriction& changed = *usage_.mutable_restriction();
  changed.set_full_rate(static_cast<uint64_t>(found.full * 3600));
  changed.set_level_permille(level);
  changed.set_throttled_us(absl::ToUnixMicros(now));
  Stamp(found.reply.empty() ? std::string(changed.reason()) : found.reply, now);
  return true;
}

bool SourceAllowance::OnVerdict(SourceVerdict verdict, const std::string& reply,
                                const SourceLimits& limits, absl::Time now) {
  absl::Duration pause;
  switch (verdict) {
    case SourceVerdict::kAccepted:
    case SourceVerdict::kNeutral:
      failures_ = 0;
      break;
    case SourceVerdict::kDeferred:
    case SourceVerdict::kUnreached:
      if (++failures_ >= kFailuresToPause) pause = limits.request.backoff;
      if (failures_ > kFailuresToPause && verdict == SourceVerdict::kDeferred &&
          limits.request.backoff_grows) {
        pause = std::max(pause, RepeatedPause(restriction(), now));
      }
      break;
    case SourceVerdict::kBlocked:  // WideRefusals pauses the address.
    case SourceVerdict::kThrottled:
    case SourceVerdict::kNotForMail:
      break;
  }
  if (pause == absl::ZeroDuration() || restriction().paused_until_us() > absl::ToUnixMicros(now))
    return false;
  usage_.mutable_restriction()->set_paused_until_us(absl::ToUnixMicros(now + pause));
  Stamp(reply, now);
  return true;
}

}  // namespace holdfast::node
