#include "node/backup_mx/outage/primary_monitor.h"

#include <algorithm>
#include <utility>

#include "node/backup_mx/hosted/hosted_tables.h"
#include "smtp/protocol/reply.h"

namespace holdfast::node {
namespace {

constexpr size_t kStoredReplyBytesMax = 300;
constexpr absl::Duration kTellAgainAfter = absl::Hours(1);
constexpr int kOffersProbeIntervals = 15;
// Unchanged offers are written this often.
constexpr absl::Duration kOffersRenewal = absl::Hours(1);

}  // namespace

std::string PrimaryMonitor::StoredReply(std::string_view reply) {
  std::string text = smtp::Printable(WithoutRemark(reply), kStoredReplyBytesMax);
  std::ranges::replace_if(text, [](char c) { return static_cast<uint8_t>(c) > 127; }, '?');
  return text;
}

PrimaryMonitor::PrimaryMonitor(PrimaryState state, const OutageTimes& times, absl::Time now)
    : state_(std::move(state)), times_(times) {
  if (state_.phase == PrimaryPhase::kReturning && !state_.paused()) state_.retry_at = now;
  for (const auto& [domain, fault] : state_.faults) episodes_[domain].last = now;
}

bool PrimaryMonitor::idle() const {
  return state_.phase == PrimaryPhase::kUp && state_.stalled_since == kNotYet && !state_.down() &&
         state_.pauses.empty() && episodes_.empty() && recovered_.empty();
}

// --- outcomes ---

void PrimaryMonitor::OnOutcome(const PrimaryOutcome& outcome, absl::Time now) {
  if (!outcome.deferral) return OnDelivery(outcome, now);
  if (state_.PauseFor(outcome.domain) != nullptr) return;
  if (outcome.deferral == DeferralKind::kUnreachable) return OnFailure(outcome, now);
  if (outcome.started < std::max(failed_at_, resumed_at_)) return;
  if (outcome.deferral == DeferralKind::kRefused) {
    if (state_.phase == PrimaryPhase::kFailing) Return(now);
    // A node knows of an outage that was never recorded.
    if (state_.phase == PrimaryPhase::kUp && now > state_.guard_until + kGuardSlack) Return(now);
  }
  // If only mail for a full mailbox waits, no delivery will end a stall, so a probe has to.
  if (outcome.deferral != DeferralKind::kMailbox || state_.stalled_since != kNotYet) {
    AddEvidence(outcome);
  }
}

void PrimaryMonitor::OnDelivery(const PrimaryOutcome& outcome, absl::Time now) {
  const GuardPause* const pause = state_.PauseFor(outcome.domain);
  if (outcome.started < std::max(failed_at_, pause == nullptr ? kNotYet : pause->since)) return;
  futile_returns_ = 0;
  broken_.clear();
  delivered_at_ = std::max(delivered_at_, outcome.started);
  if (!state_.down()) state_.stalled_since = kNotYet;
  if (state_.phase == PrimaryPhase::kFailing) Return(now);
  if (IsRoleAddress(outcome.address)) return;
  if (state_.paused()) trial_passed_at_ = now;
  Pass(outcome.domain, now);
  RefuteByDelivery(outcome, now);
  for (const std::string_view key : {outcome.domain, std::string_view()}) {
    if (state_.told_paused.contains(NameHash(key)) && !state_.faults.contains(key)) {
      recovered_.insert(NameHash(key));
    }
  }
}

void PrimaryMonitor::OnFailure(const PrimaryOutcome& outcome, absl::Time now) {
  if (outcome.started <= state_.returned_at) return;  // It timed out after the return.
  Stall(outcome.started, outcome.reply);
  failed_at_ = std::max(failed_at_, outcome.started);
  if (state_.phase == PrimaryPhase::kFailing) return;
  state_.last_error = StoredReply(outcome.reply);
  Fail(outcome.started, now);
}

void PrimaryMonitor::Stall(absl::Time since, std::string_view reply) {
  if (state_.stalled_since != kNotYet) return;
  state_.stalled_since = std::max(since, delivered_at_);
  state_.last_error = StoredReply(reply);
}

void PrimaryMonitor::Fail(absl::Time since, absl::Time now) {
  state_.phase = PrimaryPhase::kFailing;
  state_.passed = false;
  state_.passed_domains.clear();
  failing_since_ = since;
  probed_domain_.reset();
  probed_at_ = now;
}

void PrimaryMonitor::Return(absl::Time now) {
  // A busy primary drops a connection now and then. That must not throttle it, or end each backoff.
  const bool brief = state_.phase != PrimaryPhase::kFailing ||
                     (!state_.down() && now < failing_since_ + times_.ramp_interval);
  if (!brief) state_.ramp_from = now;
  if (!brief || now >= state_.retry_at + times_.probe_interval) state_.retry_at = now;
  BeginGuard(now);
}

void PrimaryMonitor::BeginGuard(absl::Time now) {
  state_.phase = PrimaryPhase::kReturning;
  // Another node's clock may have stamped the failure.
  state_.returned_at = std::max({state_.returned_at, now, failed_at_});
  state_.guard_until = now + times_.guard;
  state_.passed = false;
  state_.passed_domains.clear();
}

void PrimaryMonitor::Pass(std::string_view domain, absl::Time now) {
  if (state_.phase != PrimaryPhase::kReturning) return;
  if (!std::exchange(state_.passed, true)) state_.guard_until = now + times_.guard;
  if (!domain.empty() && state_.passed_domains.size() < kGuardHashesMax) {
    state_.passed_domains.insert(NameHash(domain));
  }
}

// --- decisions ---

void PrimaryMonitor::Advance(const PrimaryContext& context, absl::Time now) {
  waiting_ = context.waiting;
  ExpireEpisodes(context, now);
  if (!state_.paused()) FollowOutage(context, now);
  // A domain for whose pause there is no room stays guarded.
  const bool decided = state_.passed && state_.pauses.size() < kGuardDomainPausesMax;
  if (state_.phase == PrimaryPhase::kReturning && !state_.paused() && now >= state_.guard_until &&
      (decided || context.waiting == 0)) {
    state_.phase = PrimaryPhase::kUp;
    state_.guard_until = now;
    state_.passed = false;
    state_.passed_domains.clear();
  }
  TellContacts(now);
}

void PrimaryMonitor::FollowOutage(const PrimaryContext& context, absl::Time now) {
  const bool failing = state_.phase == PrimaryPhase::kFailing;
  if (!state_.down()) {
    if (context.waiting == 0) state_.stalled_since = kNotYet;
    if (state_.stalled_since == kNotYet || now < state_.stalled_since + times_.down_after) return;
    state_.down_since = state_.stalled_since;
    if (state_.phase == PrimaryPhase::kUp) Fail(state_.stalled_since, now);
  } else if (!failing && (state_.passed || context.waiting == 0)) {
    return EndOutage(now);
  }
  // When a network recovers, some primaries are probed a little later than others.
  if (context.suspects_network) suspected_at_ = now;
  if (now >= suspected_at_ + 2 * times_.probe_interval && !std::exchange(state_.told_down, true)) {
    Notify(OutageNotice::Kind::kDown, {}, state_.last_error, now);
  }
  std::set<uint64_t> contacts;
  for (const uint64_t contact : context.expiring) {
    if (state_.told_expiry.size() >= kGuardHashesMax) break;
    if (state_.told_expiry.insert(contact).second) contacts.insert(contact);
  }
  if (!contacts.empty()) {
    Notify(OutageNotice::Kind::kExpiry, std::move(contacts), state_.last_error, now);
  }
}

void PrimaryMonitor::EndOutage(absl::Time now) {
  if (state_.told_down || !state_.told_expiry.empty())
    Notify(OutageNotice::Kind::kRecovered, {}, "", now);
  state_.stalled_since = kNotYet;
  state_.down_since = kNotYet;
  state_.last_error.clear();
  state_.told_down = false;
  state_.told_paused.erase(NameHash(""));
  state_.told_expiry.clear();
}

// Domains that fail or recover within one interval share a notice.
void PrimaryMonitor::TellContacts(absl::Time now) {
  using enum OutageNotice::Kind;
  if (absl::AbsDuration(now - notified_at_) < std::min(times_.probe_interval, absl::Minutes(1)))
    return;
  std::erase_if(told_at_, [now](const auto& one) { return now >= one.second + kTellAgainAfter; });
  std::map<OutageNotice::Kind, std::set<uint64_t>> news;
  std::set<uint64_t> in_force;
  const auto begin = [&](OutageNotice::Kind kind, const std::string& key) {
    const uint64_t hash = NameHash(key);
    in_force.insert(hash);
    if (told_at_.contains(hash) || state_.told_paused.contains(hash)) return;
    if (state_.told_paused.size() >= kGuardHashesMax) return;
    state_.told_paused.insert(hash);
    told_at_[hash] = now;
    news[kind].insert(hash);
    if (kind == kPaused && key.empty()) state_.told_down = true;
  };
  for (const auto& [key, pause] : state_.pauses) begin(kPaused, key);
  for (const auto& [key, fault] : state_.faults) begin(kRefusing, key);
  std::erase_if(recovered_, [&](uint64_t hash) {
    if (in_force.contains(hash) || state_.down()) return false;
    if (state_.told_paused.erase(hash) > 0) news[kRecovered].insert(hash);
    return true;
  });
  for (auto& [kind, only] : news) {
    if (only.contains(NameHash(""))) only.clear();
    // Otherwise each contact gets the reason for its own domain.
    const bool has_one_reason = kind == kPaused && state_.pauses.size() == 1;
    Notify(kind, std::move(only), has_one_reason ? state_.pauses.begin()->second.reason : "", now);
    notified_at_ = now;
  }
}

void PrimaryMonitor::Notify(OutageNotice::Kind kind, std::set<uint64_t> only, std::string detail,
                            absl::Time now) {
  // Notices pile up only while the cluster cannot queue mail.
  if (state_.notices.size() >= kOutageNoticesMax) state_.notices.erase(state_.notices.begin());
  state_.notices.push_back(
      {kind, now, state_.down() ? state_.down_since : now, std::move(only), std::move(detail)});
}

// --- probes, pauses and notices ---

bool PrimaryMonitor::TakeProbe(absl::Time now) {
  const absl::Duration interval = times_.probe_interval * (1 << futile_returns_);
  const bool due =
      state_.phase == PrimaryPhase::kFailing && (now >= probed_at_ + interval || now < probed_at_);
  if (probing_ || state_.paused() || !(due || probe_requested_)) return false;
  probing_ = true;
  probe_requested_ = false;
  probed_at_ = now;
  return true;
}

void PrimaryMonitor::OnProbe(bool ready, absl::Time now) {
  if (!std::exchange(probing_, false) || !ready || state_.paused()) return;
  if (state_.phase == PrimaryPhase::kFailing) Return(now);
  state_.retry_at = now;
}

bool PrimaryMonitor::TakeOffersProbe(absl::Time now) {
  if (state_.Word() != "up" || now < offers_due_) return false;
  offers_due_ = now + times_.probe_interval;
  return true;
}

void PrimaryMonitor::OnOffers(const PrimaryLimits& offers, absl::Time now) {
  // A reinstalled server has its default limits until it is configured.
  if (state_.Word() != "up") return;
  offers_due_ = now + kOffersProbeIntervals * times_.probe_interval;
  if (state_.offers_at != kNotYet && now < silent_at_ + times_.guard) return;
  if (offers == state_.offers && now < state_.offers_at + kOffersRenewal) return;
  state_.offers = offers;
  state_.offers_at = now;
}

void PrimaryMonitor::OnResumed(const std::string& domain, absl::Time now, bool passed) {
  if (state_.pauses.erase(domain) == 0 || state_.paused()) return;
  resumed_at_ = now;
  // A failing primary is tested when it answers.
  if (state_.phase == PrimaryPhase::kFailing) return;
  if (domain.empty()) state_.ramp_from = now;
  state_.retry_at = now;
  // A guard would distrust the primary's other domains too.
  if (passed && !domain.empty() && state_.phase == PrimaryPhase::kUp) {
    state_.guard_until = now;
    return;
  }
  state_.guard_until = now + times_.guard;
  if (!domain.empty() && state_.phase == PrimaryPhase::kReturning) return;
  BeginGuard(now);
  state_.passed = !domain.empty();
}

void PrimaryMonitor::OnNoticeQueued(const OutageNotice& notice) {
  std::erase(state_.notices, notice);
}

}  // namespace holdfast::node
