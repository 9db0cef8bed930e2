#include "node/backup_mx/outage/primary_monitor.h"

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "smtp/protocol/address.h"
#include "smtp/protocol/reply.h"

namespace holdfast::node {
namespace {

constexpr size_t kStoredReplyBytesMax = 300;
constexpr int kFutileReturnsMax = 4;

std::string StoredReply(std::string_view reply) {
  if (reply.ends_with(kGuardRemark)) reply = reply.substr(0, reply.rfind(" / "));
  std::string text = smtp::Printable(reply, kStoredReplyBytesMax);
  std::ranges::replace_if(
      text, [](char c) { return static_cast<uint8_t>(c) > 127; }, '?');
  return text;
}

}  // namespace

bool IsRoleAddress(std::string_view lower_case) {
  const std::string_view local = lower_case.substr(0, lower_case.rfind('@'));
  return local == "postmaster" || local == "abuse" || local == "root" || local == "mailer-daemon";
}

// Further recipients cannot change the majority of the first kGuardSample.
bool PrimaryMonitor::Sample::IsFull() const {
  return accepted.size() >= kGuardSample / 2 || refused.size() > kGuardSample / 2;
}

PrimaryMonitor::Sample::Verdict PrimaryMonitor::Sample::Decide(bool complete) const {
  if (!complete && !IsFull()) return Verdict::kUndecided;
  if (refused.size() > accepted.size()) return Verdict::kFailed;
  return accepted.empty() ? Verdict::kUndecided : Verdict::kPassed;
}

PrimaryMonitor::PrimaryMonitor(PrimaryState state, const OutageTimes& times, absl::Time now)
    : state_(std::move(state)), times_(times) {
  if (state_.phase == PrimaryPhase::kReturning && !state_.paused()) state_.retry_at = now;
  if (state_.phase == PrimaryPhase::kUp && state_.stalled_since != kNotYet) {
    deferral_probe_ = MailboxProbe::kNeeded;
  }
}

// --- outcomes ---

void PrimaryMonitor::OnOutcome(const PrimaryOutcome& outcome, absl::Time now) {
  if (state_.PauseFor(outcome.domain) != nullptr) return;
  const bool failing = state_.phase == PrimaryPhase::kFailing;
  // A message that is deferred while later mail is delivered has a problem of its own.
  const bool overtaken = outcome.accepted < delivered_at_;
  if (!outcome.deferral) {
    if (outcome.started < failed_at_) return;
    futile_returns_ = 0;
    deferral_probe_ = MailboxProbe::kNotNeeded;
    broken_.clear();
    broken_at_ = kNotYet;
    delivered_at_ = std::max(delivered_at_, outcome.started);
    if (!state_.down()) state_.stalled_since = kNotYet;
    if (failing) Return(now);
  } else if (outcome.deferral == DeferralKind::kRefused) {
    if (outcome.started < failed_at_) return;
    if (failing) Return(now);
    // A node knows of an outage that was never recorded.
    if (state_.phase == PrimaryPhase::kUp && now > state_.guard_until + kGuardSlack) Return(now);
    if (state_.phase == PrimaryPhase::kReturning && !state_.passed) Stall(outcome);
  } else if (outcome.deferral == DeferralKind::kUnreachable) {
    return OnFailure(outcome, now);
  } else if (outcome.deferral != DeferralKind::kMailbox && !overtaken) {
    OnDeferral(outcome);
  } else if (state_.down() && deferral_probe_ != MailboxProbe::kRunning) {
    // If only such mail waits, no delivery will end the outage.
    deferral_probe_ = MailboxProbe::kNeeded;
  }
  if (state_.phase == PrimaryPhase::kReturning) Count(outcome);
}

void PrimaryMonitor::OnFailure(const PrimaryOutcome& outcome, absl::Time now) {
  if (outcome.started <= state_.returned_at) return;  // It timed out after the return.
  Stall(outcome);
  failed_at_ = std::max(failed_at_, outcome.started);
  if (state_.phase == PrimaryPhase::kFailing) return;
  state_.last_error = StoredReply(outcome.reply);
  Fail(outcome.started, now);
}

void PrimaryMonitor::OnDeferral(const PrimaryOutcome& outcome) {
  Stall(outcome);
  if (deferral_probe_ != MailboxProbe::kRunning) deferral_probe_ = MailboxProbe::kNeeded;
  if (outcome.deferral != DeferralKind::kBroken) return;
  broken_at_ = std::max(broken_at_, outcome.started);
  if (broken_.size() < kBrokenMailboxesMin)
    broken_.insert(NameHash(smtp::ToLowerAscii(outcome.address)));
}

void PrimaryMonitor::Stall(const PrimaryOutcome& outcome) {
  if (state_.stalled_since != kNotYet) return;
  stall_confirmed_ = false;
  state_.stalled_since = std::max(outcome.started, delivered_at_);
  state_.last_error = StoredReply(outcome.reply);
}

void PrimaryMonitor::Fail(absl::Time since, absl::Time now) {
  state_.phase = PrimaryPhase::kFailing;
  state_.passed = false;
  state_.passed_domains.clear();
  failing_since_ = since;
  deferral_probe_ = MailboxProbe::kNotNeeded;
  probed_at_ = now;
}

void PrimaryMonitor::Return(absl::Time now) {
  // A busy primary drops a connection now and then. That must not throttle it, or end each backoff.
  const bool brief = state_.phase != PrimaryPhase::kFailing ||
                     (!state_.down() && now < failing_since_ + times_.ramp_interval);
  if (!brief) state_.ramp_from = now;
  if (!brief || now >= state_.retry_at + times_.probe_interval) state_.retry_at = now;
  BeginSamples(now);
}

void PrimaryMonitor::BeginSamples(absl::Time now) {
  state_.phase = PrimaryPhase::kReturning;
  // Another node's clock may have stamped the failure.
  state_.returned_at = std::max({state_.returned_at, now, failed_at_});
  state_.guard_until = now + times_.guard;
  state_.passed = false;
  state_.passed_domains.clear();
  sample_ = {};
  mailbox_probe_ = MailboxProbe::kNotNeeded;
  domain_samples_.clear();
}

void PrimaryMonitor::Count(const PrimaryOutcome& outcome) {
  Sample* of_domain = nullptr;
  if (!state_.passed_domains.contains(NameHash(outcome.domain))) {
    of_domain = &domain_samples_[std::string(outcome.domain)];
  }
  const std::string address = smtp::ToLowerAscii(outcome.address);
  const uint64_t hash = NameHash(address);
  std::optional<bool> known;
  for (Sample* const sample : {state_.passed ? nullptr : &sample_, of_domain}) {
    if (sample == nullptr || sample->IsFull()) continue;
    if (outcome.deferral) ++sample->deferrals;
    if (IsRoleAddress(address) || sample->accepted.contains(hash)) continue;
    if (!outcome.deferral) {
      sample->accepted.insert(hash);
      sample->refused.erase(hash);
    } else if (outcome.deferral == DeferralKind::kRefused) {
      if (!known) known = outcome.is_known();
      if (*known) {
        sample->refused.insert(hash);
      } else if (sample->refused_unknown.size() < kGuardSample) {
        sample->refused_unknown.insert(hash);
      }
      if (sample->reply.empty()) sample->reply = StoredReply(outcome.reply);
    }
  }
}

// --- decisions ---

void PrimaryMonitor::Advance(const PrimaryContext& context, absl::Time now) {
  if (state_.phase == PrimaryPhase::kReturning && !state_.paused()) {
    if (!state_.passed) DecidePrimary(context, now);
    const bool decided = state_.passed && DecideDomains(context, now);
    const bool idle = context.waiting == 0 && !state_.paused();
    if (now >= state_.guard_until && (decided || idle)) {
      state_.phase = PrimaryPhase::kUp;
      state_.guard_until = now;
      state_.passed = false;
      state_.passed_domains.clear();
      domain_samples_.clear();
    }
  }
  if (!state_.paused()) FollowOutage(context, now);
}

void PrimaryMonitor::DecidePrimary(const PrimaryContext& context, absl::Time now) {
  const bool complete = sample_.deferrals >= std::min(context.waiting, kGuardDeferralsMax) ||
                        now >= state_.guard_until;
  const Sample::Verdict verdict = sample_.Decide(complete);
  const bool refuses_all =
      complete && verdict == Sample::Verdict::kUndecided && !sample_.refused_unknown.empty();
  if (refuses_all && mailbox_probe_ != MailboxProbe::kDone) {
    // What waits may be only spam for addresses that never existed.
    if (mailbox_probe_ == MailboxProbe::kNotNeeded) mailbox_probe_ = MailboxProbe::kNeeded;
  } else if (verdict == Sample::Verdict::kFailed ||
             (refuses_all && sample_.refused_unknown.size() >= kGuardSample)) {
    // One pause covers everything, so that one command lifts it.
    Pause("", sample_, now);
  } else if (verdict == Sample::Verdict::kPassed) {
    state_.passed = true;
    state_.guard_until = now + times_.guard;
  }
}

bool PrimaryMonitor::DecideDomains(const PrimaryContext& context, absl::Time now) {
  bool all_paused = true;
  for (auto one = domain_samples_.begin(); one != domain_samples_.end();) {
    const auto& [domain, sample] = *one;
    const Sample::Verdict verdict =
        sample.Decide(now >= state_.guard_until ||
                      sample.deferrals >= std::min(context.waiting_at(domain), kGuardDeferralsMax));
    if (verdict == Sample::Verdict::kPassed && state_.passed_domains.size() < kGuardHashesMax) {
      state_.passed_domains.insert(NameHash(domain));
      state_.told_paused.erase(NameHash(domain));
    } else if (verdict == Sample::Verdict::kFailed &&
               state_.pauses.size() < kGuardDomainPausesMax) {
      Pause(domain, sample, now);
    } else {
      if (verdict == Sample::Verdict::kFailed) all_paused = false;
      ++one;
      continue;
    }
    one = domain_samples_.erase(one);
  }
  return all_paused;
}

void PrimaryMonitor::Pause(const std::string& domain, const Sample& sample, absl::Time now) {
  const size_t refused = (sample.refused.empty() ? sample.refused_unknown : sample.refused).size();
  GuardPause& pause = state_.pauses[domain];
  pause.since = now;
  pause.until = now + (refused > kGuardSample / 2 ? kGuardPause : kGuardPauseOnFewRefusals);
  pause.reason = format("after its return, the primary refused {} of {} recipients: {}", refused,
                        refused + sample.accepted.size(), sample.reply);
  if (domain.empty() && !state_.down()) state_.down_since = std::min(now, state_.returned_at);
  if (domain.empty() && state_.stalled_since != kNotYet) {
    state_.down_since = std::min(state_.down_since, state_.stalled_since);
  }
  if (!state_.told_paused.insert(NameHash(domain)).second) return;
  if (domain.empty()) {
    state_.told_down = true;
    return Notify(OutageNotice::Kind::kPaused, {}, pause.reason, now);
  }
  // Domains that fail together share a notice.
  if (!state_.notices.empty()) {
    OutageNotice& last = state_.notices.back();
    if (last.kind == OutageNotice::Kind::kPaused && last.at == now && !last.only.empty()) {
      last.only.insert(NameHash(domain));
      last.detail = "after its return, the primary refused most recipients of these domains";
      return;
    }
  }
  Notify(OutageNotice::Kind::kPaused, {NameHash(domain)}, pause.reason, now);
}

void PrimaryMonitor::FollowOutage(const PrimaryContext& context, absl::Time now) {
  const bool failing = state_.phase == PrimaryPhase::kFailing;
  if (!state_.down()) {
    if (context.waiting == 0) state_.stalled_since = kNotYet;
    if (state_.stalled_since == kNotYet || now < state_.stalled_since + times_.down_after) return;
    if (!failing && deferral_probe_ != MailboxProbe::kNotNeeded && !stall_confirmed_) return;
    state_.down_since = state_.stalled_since;
    if (state_.phase == PrimaryPhase::kUp) Fail(state_.stalled_since, now);
  } else if (!failing && (state_.passed || context.waiting == 0)) {
    return EndOutage(now);
  }
  // When a network recovers, some primaries are probed a little later than others.
  if (context.suspects_network) suspected_at_ = now;
  if (now < suspected_at_ + 2 * times_.probe_interval) return;
  if (!std::exchange(state_.told_down, true)) {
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
  if (state_.told_down) Notify(OutageNotice::Kind::kRecovered, {}, "", now);
  state_.stalled_since = kNotYet;
  state_.down_since = kNotYet;
  state_.last_error.clear();
  state_.told_down = false;
  state_.told_paused.erase(NameHash(""));
  state_.told_expiry.clear();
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

bool PrimaryMonitor::TakeMailboxProbe(absl::Time now) {
  const bool for_sample = mailbox_probe_ == MailboxProbe::kNeeded;
  const bool for_deferral = deferral_probe_ == MailboxProbe::kNeeded &&
                            state_.phase != PrimaryPhase::kFailing && !state_.paused() &&
                            absl::AbsDuration(now - deferral_probed_at_) >= times_.probe_interval;
  if (for_sample) mailbox_probe_ = MailboxProbe::kRunning;
  if (for_deferral) {
    deferral_probe_ = MailboxProbe::kRunning;
    deferral_probed_at_ = now;
  }
  return for_sample || for_deferral;
}

void PrimaryMonitor::OnMailboxProbe(bool accepted, absl::Time now) {
  if (mailbox_probe_ == MailboxProbe::kRunning) {
    mailbox_probe_ = MailboxProbe::kDone;
    if (accepted) sample_.accepted.insert(NameHash(""));
  }
  if (deferral_probe_ != MailboxProbe::kRunning) return;
  deferral_probe_ = MailboxProbe::kNotNeeded;
  const absl::Time broken_at = std::exchange(broken_at_, kNotYet);
  stall_confirmed_ = !accepted || broken_.size() >= kBrokenMailboxesMin;
  if (!stall_confirmed_) {
    sample_.accepted.insert(NameHash(""));
    if (state_.down()) return;
    state_.stalled_since = kNotYet;
    state_.last_error.clear();
  } else if (!accepted && broken_at > state_.returned_at) {
    if (state_.phase == PrimaryPhase::kReturning) {
      futile_returns_ = std::min(futile_returns_ + 1, kFutileReturnsMax);
    }
    failed_at_ = std::max(failed_at_, broken_at);
    Fail(broken_at, now);
  }
}

void PrimaryMonitor::OnResumed(const std::string& domain, absl::Time now) {
  if (state_.pauses.erase(domain) == 0 || state_.paused()) return;
  // A failing primary is tested when it answers.
  if (state_.phase == PrimaryPhase::kFailing) return;
  if (domain.empty()) state_.ramp_from = now;
  state_.retry_at = now;
  if (domain.empty() || state_.phase == PrimaryPhase::kUp) return BeginSamples(now);
  state_.guard_until = now + times_.guard;
}

void PrimaryMonitor::OnNoticeQueued(const OutageNotice& notice) {
  std::erase(state_.notices, notice);
}

}  // namespace holdfast::node
