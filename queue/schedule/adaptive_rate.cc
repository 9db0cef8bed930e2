#include "queue/schedule/adaptive_rate.h"

#include <algorithm>
#include <array>

namespace holdfast::queue {
namespace {

// In messages per second.
constexpr double kFirstRate = 0.5;
constexpr double kLowestRate = 1.0 / 60;
// Deferrals that do not depend on the rate would lower it again and again.
constexpr double kLowestDoubtfulRate = 0.2;
constexpr double kGrowth = 0.3;  // With each delivery, so the rate doubles in about two seconds.

// A measured rate is held for the last of these, and a closed scope waits for each in turn.
constexpr std::array kRoundWaits = {absl::Seconds(2), absl::Seconds(10), absl::Seconds(60)};
constexpr uint32_t kLastRound = kRoundWaits.size() - 1;
// A few deliveries say little, so the rate that was held counts like so long a measurement.
constexpr double kHeldSeconds = 4;
constexpr double kDeliveriesToHold = 10;

constexpr double kPacingSeconds = 0.2;  // The burst, which covers the scheduler's ticks.
constexpr absl::Duration kBindingFor = absl::Seconds(5);
constexpr absl::Duration kProbeTimeMax = absl::Seconds(30);
constexpr absl::Duration kUnusedLifetime = absl::Minutes(1);

}  // namespace

uint32_t AdaptiveRate::Available(absl::Duration now) {
  while (recovery_interval_ > absl::ZeroDuration() && hold_until_ <= now && rate_ < full_rate_) {
    rate_ += full_rate_ / 10;
    hold_until_ += recovery_interval_;
  }
  const double tokens = tokens_ + rate_ * absl::ToDoubleSeconds(now - tokens_at_);
  tokens_ = std::min(tokens, 1 + rate_ * kPacingSeconds);
  tokens_at_ = now;
  if (rounds_ == 0) idle_seconds_ += (tokens - tokens_) / rate_;
  auto messages = static_cast<uint32_t>(std::min(tokens_, 1e6));
  if (rounds_ > 0) messages = rounds_ > 1 ? 1 : std::min(messages, 1u);
  if (now < wait_until_ || now < probe_began_ + kProbeTimeMax) messages = 0;
  if (messages == 0) limited_at_ = now;
  return messages;
}

void AdaptiveRate::OnBegin(absl::Duration now) {
  tokens_ = std::max(tokens_ - 1, 0.0);
  if (rounds_ > 0) probe_began_ = limited_at_ = now;
}

void AdaptiveRate::OnEnd(absl::Duration began, bool used) {
  if (began >= probe_began_) probe_began_ = kNever;
  if (!used) tokens_ += 1;
}

void AdaptiveRate::OnDelivery(absl::Duration began, absl::Duration now) {
  if (began <= refused_began_) return;
  accepted_ += 1;
  if (rounds_ > 0 && IsNew(began)) {
    rounds_ = 0;
    EndWait();
  }
  const bool is_in_use = limited_at_ >= began - absl::Seconds(kPacingSeconds);
  if (is_in_use && now >= hold_until_ && recovery_interval_ == absl::ZeroDuration()) {
    rate_ += std::min(rate_, kGrowth);
  }
}

void AdaptiveRate::Restart() {
  rate_ = kFirstRate;
  held_ = 0;
  hold_until_ = kNever;
}

void AdaptiveRate::Lower(const Refusal& refusal, absl::Duration now) {
  const double lowest = refusal.may_be_unrelated ? kLowestDoubtfulRate : kLowestRate;
  if (recovery_interval_ > absl::ZeroDuration()) {
    if (rate_ == 0) rate_ = full_rate_ = refusal.full_rate;
    rate_ = std::max(rate_ / 2, lowest);
    hold_until_ = now + recovery_interval_;
  } else if (accepted_ > 0 && WasBinding(refusal.began) && refusal.attempts < 2) {
    const double held_seconds = held_ > 0 ? kHeldSeconds : 0;
    const double seconds = absl::ToDoubleSeconds(now - since_) - idle_seconds_ + held_seconds;
    // A part of a message was left in the allowance at the last refusal.
    const double measured = (accepted_ - 0.5 + held_ * held_seconds) / seconds;
    // A small allowance overflows while the rate is held, and only the probe shows what was lost.
    const double probed = HasHeld(now) ? rate_ / 6 : 0;
    rate_ = held_ = std::min(std::max({measured, probed, lowest}), rate_);
    hold_until_ = refusal.is_doubted ? now : now + kRoundWaits.back();
  } else {
    Restart();
  }
  since_ = tokens_at_ = now;
  tokens_ = accepted_ = idle_seconds_ = 0;
}

void AdaptiveRate::OnRefusal(const Receiver& receiver, const Refusal& refusal, absl::Duration now) {
  recovery_interval_ = receiver.recovery_interval;
  if (rounds_ == 0) {
    Lower(refusal, now);
  } else if (recovery_interval_ == absl::ZeroDuration() && rounds_ > 1) {
    Restart();
  }
  if (refusal.lasted >= kRoundWaits[1]) {
    since_ = std::min(since_, now - refusal.lasted);
    rounds_ = std::max(rounds_, kLastRound);
  }
  refused_at_ = now;
  refused_began_ = refusal.began;
  // Three such deferrals in a row may be chance.
  const absl::Duration least =
      kRoundWaits.at(std::min(rounds_, refusal.may_be_unrelated ? kLastRound - 1 : kLastRound));
  const absl::Duration wait = std::min(std::max(least, (now - since_) / 2), receiver.wait_max);
  if (refusal.attempts == 0 || rounds_ < kLastRound) wait_until_ = now + wait;
  if (++rounds_ > 1) repeat_until_ = now + wait + kRoundWaits[0];
}

void AdaptiveRate::Adopt(const Receiver& receiver, double rate, double full_rate,
                         absl::Duration now) {
  recovery_interval_ = receiver.recovery_interval;
  full_rate_ = full_rate;
  rate_ = std::max(rate, kLowestRate);
  tokens_ = 1;
  hold_until_ = now + recovery_interval_;
  since_ = tokens_at_ = limited_at_ = now;
}

void AdaptiveRate::WaitBefore(const AdaptiveRate& other) {
  // The scope that was refused longest ago goes first.
  const absl::Duration lead = std::min((other.refused_at_ - refused_at_) / 50, kRoundWaits[1]);
  wait_until_ = std::max(wait_until_, other.wait_until_ - lead);
  repeat_until_ = std::max(repeat_until_, other.repeat_until_ - lead);
}

void AdaptiveRate::YieldTo(const AdaptiveRate& other) {
  if (rounds_ > 0 || other.rounds_ > kLastRound) return;
  wait_until_ = std::max(wait_until_, other.wait_until_ + absl::Seconds(1));
}

void AdaptiveRate::EndWait(absl::Duration time) {
  wait_until_ = std::min(wait_until_, time);
  repeat_until_ = std::min(repeat_until_, time);
}

bool AdaptiveRate::WasBinding(absl::Duration began) const {
  return rounds_ > 0 || limited_at_ >= began - kBindingFor;
}

bool AdaptiveRate::HasHeld(absl::Duration now) const {
  return accepted_ >= kDeliveriesToHold && hold_until_ != kNever && now >= hold_until_;
}

bool AdaptiveRate::IsObsolete(absl::Duration now) const {
  if (recovery_interval_ > absl::ZeroDuration() && rounds_ == 0) {
    const auto steps =
        static_cast<double>((now - hold_until_ + recovery_interval_) / recovery_interval_);
    return rate_ + steps * full_rate_ / 10 >= full_rate_ * 0.999;
  }
  return now > std::max({limited_at_, wait_until_, repeat_until_}) + kUnusedLifetime;
}

}  // namespace holdfast::queue
