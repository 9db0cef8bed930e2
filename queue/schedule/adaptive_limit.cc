#include "queue/schedule/adaptive_limit.h"

#include <algorithm>
#include <utility>

namespace holdfast::queue {
namespace {

constexpr uint32_t kFirstConnections = 2;
constexpr uint32_t kFirstConfiguredConnections = 20;
// Under the default ceiling, growth slows here: a rate limit refuses all messages under way.
constexpr uint32_t kSlowStartEnd = 8;
// In deliveries on each connection.
constexpr uint32_t kRoundsPerIncrease = 4;
constexpr uint32_t kRoundsBeforeRetest = 25;
constexpr uint32_t kRetestDoublingsMax = 2;

constexpr absl::Duration kFirstWait = absl::Seconds(2);
constexpr absl::Duration kWaitBesidePeerMax = absl::Seconds(16);
constexpr absl::Duration kProbeTimeMax = absl::Seconds(30);
constexpr absl::Duration kWorkedWithin = absl::Minutes(1);
constexpr absl::Duration kBlockTimeToClose = absl::Seconds(45);
constexpr uint32_t kMailboxesToClose = 3;
constexpr size_t kRefusedMailboxesMax = 32;
constexpr uint32_t kRoundsOfCostlyClosure = 3;
constexpr uint32_t kRoundsOfLongClosure = 6;
// Until then, other nodes compare their view of an unavailable receiver with ours.
constexpr uint32_t kRoundsAsPathFailure = 3;
// A message's own waits, in case the refusals are about it.
constexpr absl::Duration kMessageWaits[] = {{}, absl::Seconds(3), absl::Seconds(30)};

absl::Duration WaitOfRound(uint32_t round, const Receiver& receiver) {
  return std::min(kFirstWait * (1 << std::min(round - 1, 20u)), receiver.wait_max);
}

}  // namespace

AdaptiveLimit::AdaptiveLimit(const Receiver& receiver)
    : connections_(receiver.is_configured ? kFirstConfiguredConnections : kFirstConnections) {}

void AdaptiveLimit::Reset(const Receiver& receiver) {
  AdaptiveLimit fresh(receiver);
  fresh.rate_ = rate_;
  fresh.rate_.Remove();
  *this = std::move(fresh);
}

uint32_t AdaptiveLimit::Messages(absl::Duration now) {
  if (rounds_ == 0) return rate_.Available(now);
  if (now < wait_until_ || now < probe_began_ + kProbeTimeMax) return 0;
  return is_closed() ? 1 : std::min(rate_.Available(now), 1u);
}

absl::Duration AdaptiveLimit::RepeatWait(uint64_t mailbox, absl::Duration now) const {
  if (rounds_ < kRoundsOfCostlyClosure || std::ranges::count(refused_mailboxes_, mailbox) == 0)
    return {};
  return repeat_until_ - now;
}

void AdaptiveLimit::OnDomain(uint64_t domain) {
  if (rounds_ == 0 || !classifier_.AdmitSecondDomain(domain)) return;
  EndWait();
  rate_.Remove();
}

void AdaptiveLimit::OnBegin(absl::Duration now) {
  if (!is_closed()) rate_.Take();
  if (rounds_ > 0) probe_began_ = now;
}

void AdaptiveLimit::GrowConnections(const Receiver& receiver, uint32_t busy) {
  if (connections_ >= receiver.connections_max) return;
  const bool has_ceiling = receiver.connections_max != Receiver::kNoCeiling;
  const uint32_t slow_start_end = has_connection_limit() ? refused_above_
                                  : has_ceiling          ? kSlowStartEnd
                                                         : Receiver::kNoCeiling;
  if (connections_ < slow_start_end) {
    // It stays ahead of a configured limit, so that attempts can queue behind running ones.
    if (busy * (has_ceiling ? 1 : 2) >= connections_) ++connections_;
    return;
  }
  if (busy < connections_) return;
  const uint32_t rounds = connections_ == refused_above_ ? kRoundsBeforeRetest << failed_increases_
                                                         : kRoundsPerIncrease;
  if (++credit_ < rounds * std::max(connections_, 2u)) return;
  credit_ = 0;
  ++connections_;
}

void AdaptiveLimit::LowerConnections(const Deferral& deferral, uint32_t working) {
  if (working >= connections_ && has_connection_limit()) return;
  failed_increases_ =
      working == refused_above_ ? std::min(failed_increases_ + 1, kRetestDoublingsMax) : 0;
  connections_ = refused_above_ = std::min(working, connections_);
  refusal_signature_ = deferral.signature;
  credit_ = 0;
}

void AdaptiveLimit::OnDelivery(const Receiver& receiver, const Load& load, absl::Duration now) {
  last_delivery_ = now;
  rate_.OnDelivery(load.began, now);
  // An attempt from before the refusal does not show that the receiver accepts mail again.
  if (load.began <= round_began_) return;
  if (rounds_ == 0) return GrowConnections(receiver, load.busy);
  if (is_closed()) connections_ = std::min(connections_, kFirstConnections);
  was_closed_ = rounds_ >= kRoundsOfLongClosure;
  if (rounds_ >= kRoundsOfCostlyClosure) rate_.GrowSlowly();
  if (was_closed_) rate_.Restart(now);
  EndWait();
  rounds_ = repeat_rounds_ = newly_refused_ = 0;
}

void AdaptiveLimit::Slow(const Receiver& receiver, const ReceiverFeedback& feedback,
                         const Load& load, absl::Duration now, ThrottleVerdict* verdict) {
  const bool is_greeting = feedback.deferral->stage == Deferral::Stage::kGreeting;
  const bool is_known =
      !is_greeting && RememberLatest(feedback.mailbox, kRefusedMailboxesMax, &refused_mailboxes_);
  const bool is_repeat = is_known && feedback.attempts > 0;
  if (!is_known || (!is_repeat && feedback.deferral->stage == Deferral::Stage::kMail))
    ++newly_refused_;
  if (load.began <= round_began_) return;
  const bool concerns_all = is_greeting || newly_refused_ >= kMailboxesToClose;
  if (classifier_.Refutes(feedback, {rounds_, rate_.rate(), was_closed_}, now)) {
    rounds_ = 0;
    rate_.Remove();
    verdict->kind = Throttling::kNone;
    return;
  }
  if (rounds_ < kRoundsOfLongClosure && classifier_.WantsComparison(feedback)) {
    if (!is_closed()) rate_.GiveBack();
    return;
  }
  if (is_repeat && !concerns_all && feedback.attempts >= 2) return;
  if (is_repeat && rounds_ >= kRoundsOfCostlyClosure) {
    repeat_rounds_ = std::max(repeat_rounds_, rounds_) + 1;
    repeat_until_ = now + WaitOfRound(repeat_rounds_, receiver);
    return;
  }
  const bool is_about_rate = verdict->kind == Throttling::kRate && !is_greeting;
  if (rounds_ == 0 && (is_about_rate || now - last_delivery_ < kWorkedWithin)) {
    rate_.Lower(receiver.recovery_interval, now);
    verdict->lowered_rate = true;
  }
  // Something else has delayed this probe, and the receiver is still closed.
  if (is_closed() && now - wait_until_ > kProbeTimeMax) ++rounds_;
  if (rounds_ == 0 || concerns_all) ++rounds_;
  Wait(receiver, load, now);
  // Only a repeat can show that unknown words mean greylisting.
  if (rounds_ > kRoundsOfCostlyClosure && !is_greeting &&
      !classifier_.IsSuspect(*feedback.deferral)) {
    repeat_until_ = wait_until_ + kFirstWait;
  }
}

void AdaptiveLimit::OnBlock(const Receiver& receiver, const ReceiverFeedback& feedback,
                            const Load& load, absl::Duration now) {
  if (blocked_since_ <= load.any_delivery) {
    blocked_since_ = now;
    newly_refused_ = 0;
  }
  if (!RememberLatest(feedback.mailbox, kRefusedMailboxesMax, &refused_mailboxes_))
    ++newly_refused_;
  if (receiver.is_configured || now - blocked_since_ < kBlockTimeToClose ||
      newly_refused_ < kMailboxesToClose || load.began <= round_began_) {
    return;
  }
  rounds_ = std::max(rounds_ + 1, kRoundsOfLongClosure);
  reply_ = feedback.deferral->text;
  Wait(receiver, load, now);
}

void AdaptiveLimit::Wait(const Receiver& receiver, const Load& load, absl::Duration now) {
  round_began_ = now;
  absl::Duration wait = WaitOfRound(rounds_, receiver);
  if (load.works_for_peer) wait = std::min(wait, kWaitBesidePeerMax);
  wait_until_ = now + wait;
}

ThrottleVerdict AdaptiveLimit::OnEnd(const Receiver& receiver, const ReceiverFeedback& feedback,
                                     const Load& load, absl::Duration now) {
  if (load.began >= probe_began_) probe_began_ = -absl::InfiniteDuration();
  if (!feedback.begun && !is_closed()) rate_.GiveBack();
  const bool has_worked = load.works_for_peer || now - last_delivery_ < kWorkedWithin;
  if (feedback.delivered) {
    std::erase(refused_mailboxes_, feedback.mailbox);
    classifier_.OnDelivery(feedback);
    OnDelivery(receiver, load, now);
  }
  if (!feedback.deferral) return {};
  const Deferral& deferral = *feedback.deferral;
  ThrottleVerdict verdict{classifier_.Classify(
      feedback, {receiver.is_configured, load.others_open > 0 && !is_closed(), has_worked, now})};
  if (verdict.kind == Throttling::kConnections) {
    LowerConnections(deferral, load.others_open);
  } else if (deferral.signature == refusal_signature_) {
    refused_above_ = 0;  // The same reply comes without other connections, so it was no such limit.
  }
  if (verdict.kind == Throttling::kRate || verdict.kind == Throttling::kUnavailable) {
    Slow(receiver, feedback, load, now, &verdict);
  }
  if (verdict.kind == Throttling::kNone && deferral.blocks_address)
    OnBlock(receiver, feedback, load, now);
  if (verdict.kind == Throttling::kNone) return verdict;
  reply_ = deferral.text;
  verdict.may_be_path_failure = verdict.kind == Throttling::kUnavailable && !load.works_for_peer &&
                                rounds_ <= kRoundsAsPathFailure && (!has_worked || is_closed());
  if (verdict.may_be_path_failure && !has_worked) return verdict;
  if (deferral.stage == Deferral::Stage::kGreeting) {
    verdict.wait = absl::ZeroDuration();
  } else if (feedback.extra_attempts < std::size(kMessageWaits)) {
    verdict.wait = kMessageWaits[feedback.extra_attempts];
    if (verdict.kind >= Throttling::kOneMailbox) verdict.wait = std::max(*verdict.wait, kFirstWait);
  } else if (is_closed()) {
    verdict.wait = kMessageWaits[std::size(kMessageWaits) - 1];
  }
  return verdict;
}

}  // namespace holdfast::queue
