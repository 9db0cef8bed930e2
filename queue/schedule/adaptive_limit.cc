#include "queue/schedule/adaptive_limit.h"

#include <algorithm>
#include <cmath>
#include <utility>

namespace holdfast::queue {
namespace {

constexpr uint32_t kFirstConnections = 5;
constexpr uint32_t kFirstConfiguredConnections = 20;
constexpr absl::Duration kConnectionsRetest = absl::Minutes(1);

constexpr double kRateWindowSeconds = 10;
constexpr absl::Duration kWorkedWithin = absl::Minutes(1);
constexpr absl::Duration kWaitBesidePeerMax = absl::Seconds(16);
constexpr absl::Duration kBlockTimeToClose = absl::Seconds(45);
constexpr uint32_t kBlockedMailboxesToClose = 3;
constexpr size_t kRefusedMailboxesMax = 64;
// Until then, other nodes compare their view of an unavailable receiver with ours.
constexpr uint32_t kRoundsAsPathFailure = 3;
// A message's own waits, in case the refusals are about it.
constexpr absl::Duration kMessageWaits[] = {{}, absl::Seconds(3), absl::Seconds(30)};

// Such a refusal cannot depend on the message.
bool RefusesSession(const Deferral& deferral) {
  return deferral.stage == Deferral::Stage::kGreeting ||
         (deferral.stage == Deferral::Stage::kMail && deferral.names_connections());
}

}  // namespace

AdaptiveLimit::AdaptiveLimit(const Receiver& receiver)
    : connections_(receiver.is_configured ? kFirstConfiguredConnections : kFirstConnections) {}

void AdaptiveLimit::Reset(const Receiver& receiver) {
  const double full_rate = full_rate_;  // So that a recorded rate is not adopted again.
  *this = AdaptiveLimit(receiver);
  full_rate_ = full_rate;
}

double AdaptiveLimit::DeliveryRate(absl::Duration now) const {
  const double age = absl::ToDoubleSeconds(now - last_delivery_);
  return recent_ * std::exp(-age / kRateWindowSeconds) / kRateWindowSeconds;
}

ThrottleState AdaptiveLimit::StateOf(const Throttle* throttle) const {
  if (throttle == nullptr) return {.full_rate = full_rate_};
  const AdaptiveRate& rate = throttle->rate;
  return {throttle->scope, rate.rate(),       full_rate_,
          rate.rounds(),   rate.wait_until(), throttle->reply};
}

void AdaptiveLimit::Adopt(const Receiver& receiver, double rate, double full_rate,
                          absl::Duration now) {
  if (full_rate_ > 0) return;
  full_rate_ = full_rate;
  throttles_.FindOrAdd({}).rate.Adopt(receiver, rate, full_rate, now);
}

absl::Duration AdaptiveLimit::ClosedByBlockSince() const {
  const bool is_closed = blocked_mailboxes_ > 0 && StateOf(throttles_.Find({})).is_closed();
  return is_closed ? blocked_since_ : absl::InfiniteDuration();
}

bool AdaptiveLimit::HasRefused(uint64_t mailbox) const {
  return std::ranges::contains(refused_mailboxes_, mailbox);
}

bool AdaptiveLimit::NoteRefused(uint64_t mailbox) {
  const bool was_refused = std::erase(refused_mailboxes_, mailbox) > 0;
  if (refused_mailboxes_.size() >= kRefusedMailboxesMax)
    refused_mailboxes_.erase(refused_mailboxes_.begin());
  refused_mailboxes_.push_back(mailbox);
  return was_refused;
}

uint32_t AdaptiveLimit::Window(uint32_t busy, absl::Duration now) {
  if (2 * busy >= window_) window_used_at_ = now;
  return window_;
}

void AdaptiveLimit::OnBegin(const Scope& mail, absl::Duration now) {
  for (Throttle& one : throttles_.all()) {
    if (one.scope.Covers(mail)) one.rate.OnBegin(now);
  }
}

void AdaptiveLimit::OnDelivery(const Receiver& receiver, const ReceiverLease& lease,
                               const Load& load, absl::Duration now) {
  recent_ = DeliveryRate(now) * kRateWindowSeconds + 1;
  last_delivery_ = now;
  window_ = 1 + (lease.began <= window_used_at_ ? window_ : load.busy);
  for (Throttle& one : throttles_.all()) {
    if (one.scope.Covers(lease.mail)) one.rate.OnDelivery(lease.began, now);
  }
  // A node that has finished leaves its connections to the others.
  peer_connections_ = std::max(peer_connections_, load.peer_connections);
  if (2 * load.peer_connections < peer_connections_) {
    peer_connections_ = load.peer_connections;
    grow_after_ = now;
  }
  if (lease.began <= grow_after_ || connections_ >= receiver.connections_max) return;
  // Above a known limit, each further connection has to work first. Otherwise the limit stays ahead
  // of the use, so that attempts can queue behind running ones.
  if (connections_ > (has_connection_limit() ? load.busy : 2 * load.busy)) return;
  ++connections_;
  if (has_connection_limit()) grow_after_ = now;
}

void AdaptiveLimit::Slow(const Receiver& receiver, const ReceiverLease& lease,
                         const ReceiverFeedback& feedback, const Load& load, absl::Duration now,
                         ThrottleVerdict* verdict) {
  const Deferral& deferral = *feedback.deferral;
  const bool is_session = RefusesSession(deferral);
  const Scope& mail = is_session ? Scope() : lease.mail;
  const Throttle* const binding = throttles_.Binding(mail, lease.began);
  // Of several scopes that are refused together, one counts.
  const bool counts = lease.began > last_refusal_ && binding != nullptr;
  if (counts &&
      classifier_.Refutes(deferral, binding->rate.rounds() > 0, binding->rate.HasHeld(now), now)) {
    std::erase_if(throttles_.all(),
                  [&](const Throttle& one) { return one.signature == deferral.signature; });
    last_refusal_ = -absl::InfiniteDuration();
    verdict->kind = Throttling::kNone;
    return;
  }
  if (!is_refusing() || throttles_.all().empty()) refusing_since_ = now;
  if (lease.began > last_refusal_) last_refusal_ = now;
  window_ = 1;
  const double recent = std::max(DeliveryRate(now), 1.0);
  full_rate_ = throttles_.all().empty() ? recent : std::max(full_rate_, recent);
  const Throttle* const lowered = throttles_.OnRefusal(
      {receiver,
       mail,
       deferral,
       {lease.began, !is_session && NoteRefused(feedback.mailbox) ? feedback.attempts : 0,
        full_rate_, now - refusing_since_, /*is_doubted=*/false, deferral.is_doubtful()},
       last_delivery_},
      now);
  verdict->lowered_rate = lowered != nullptr && lowered->rate.rounds() == 1 &&
                          (!is_session || now - last_delivery_ < kWorkedWithin);
  if (Throttle* const all = load.works_for_peer ? throttles_.Find({}) : nullptr) {
    all->rate.EndWait(now + kWaitBesidePeerMax);
  }
}

void AdaptiveLimit::OnBlock(const Receiver& receiver, const ReceiverLease& lease,
                            const ReceiverFeedback& feedback, const Load& load,
                            absl::Duration now) {
  if (receiver.is_configured) return;
  last_refusal_ = refusing_since_ = now;
  window_ = 1;
  if (blocked_since_ <= load.any_delivery) {
    blocked_since_ = now;
    blocked_mailboxes_ = 0;
    refused_mailboxes_.clear();
  }
  if (!NoteRefused(feedback.mailbox)) ++blocked_mailboxes_;
  if (load.any_closed_since < blocked_since_ && load.any_closed_since > load.any_delivery) {
    blocked_since_ = load.any_closed_since;  // It is the same block.
    blocked_mailboxes_ = kBlockedMailboxesToClose;
  }
  if (now - blocked_since_ < kBlockTimeToClose || blocked_mailboxes_ < kBlockedMailboxesToClose)
    return;
  reply_ = feedback.deferral->text;
  // The trials of its pause probe too, so the waits are twice as long.
  throttles_.OnRefusal({receiver,
                        {},
                        *feedback.deferral,
                        {lease.began, 0, 1, 2 * (now - blocked_since_)},
                        last_delivery_},
                       now);
}

ThrottleVerdict AdaptiveLimit::OnEnd(const Receiver& receiver, const ReceiverLease& lease,
                                     const ReceiverFeedback& feedback, const Load& load,
                                     absl::Duration now) {
  bool is_throttled = false;
  for (Throttle& one : throttles_.all()) {
    if (one.scope.Covers(lease.mail)) one.rate.OnEnd(lease.began, feedback.begun);
    is_throttled |= feedback.deferral && one.signature == feedback.deferral->signature;
  }
  const bool has_worked = load.works_for_peer || now - last_delivery_ < kWorkedWithin;
  if (feedback.delivered) {
    std::erase(refused_mailboxes_, feedback.mailbox);
    classifier_.OnDelivery(feedback, now);
    OnDelivery(receiver, lease, load, now);
  }
  if (!feedback.deferral) return {};
  const Deferral& deferral = *feedback.deferral;
  ThrottleVerdict verdict{classifier_.Classify(
      feedback, {receiver.is_configured, load.others_open > 0 && lease.probe <= 1, has_worked,
                 is_throttled, now})};
  if (verdict.kind == Throttling::kConnections) {
    connections_ = std::min(load.others_open, connections_);
    refusal_signature_ = deferral.signature;
    grow_after_ = now + kConnectionsRetest;
  } else if (deferral.signature == refusal_signature_ && !deferral.names_connections()) {
    // The same reply comes without other connections, so it was no such limit.
    refusal_signature_ = 0;
    grow_after_ = now;
  }
  if (verdict.kind == Throttling::kRate || verdict.kind == Throttling::kUnavailable) {
    Slow(receiver, lease, feedback, load, now, &verdict);
  }
  if (verdict.kind == Throttling::kNone && deferral.blocks_address) {
    OnBlock(receiver, lease, feedback, load, now);
  }
  if (verdict.kind == Throttling::kNone) return verdict;
  reply_ = deferral.text;
  const ThrottleState state = StateOf(throttles_.Strictest(lease.mail));
  verdict.may_be_path_failure = verdict.kind == Throttling::kUnavailable &&
                                (!load.works_for_peer || receiver.is_configured) &&
                                state.rounds <= kRoundsAsPathFailure &&
                                (!has_worked || state.is_closed());
  if (verdict.may_be_path_failure && !has_worked) return verdict;
  if (RefusesSession(deferral) || verdict.kind == Throttling::kConnections) {
    verdict.wait = absl::ZeroDuration();
  } else if (feedback.extra_attempts < std::size(kMessageWaits)) {
    verdict.wait = kMessageWaits[feedback.extra_attempts];
    if (verdict.kind == Throttling::kOneMailbox)
      verdict.wait = std::max(*verdict.wait, kMessageWaits[1]);
  } else if (state.is_closed()) {
    verdict.wait = kMessageWaits[std::size(kMessageWaits) - 1];
  }
  return verdict;
}

}  // namespace holdfast::queue
