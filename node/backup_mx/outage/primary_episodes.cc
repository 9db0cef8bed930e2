// How PrimaryMonitor judges a primary that answers, and refuses or defers mail.
#include <algorithm>
#include <utility>

#include "base/text.h"
#include "node/backup_mx/outage/primary_monitor.h"
#include "smtp/protocol/address.h"
#include "smtp/protocol/address_extension.h"

namespace holdfast::node {
namespace {

using MailboxVerdict = ProbedMailbox::Verdict;

constexpr size_t kWideMailboxesMin = 3;
constexpr int kFutileReturnsMax = 4;
// An episode or fault ends if no attempt has failed for this long.
constexpr absl::Duration kEpisodeLifetime = absl::Hours(24);

void CountMailbox(std::string_view address, std::set<uint64_t>* mailboxes) {
  if (mailboxes->size() < kUnknownMailboxesMin)
    mailboxes->insert(NameHash(smtp::ToLowerAscii(address)));
}

uint64_t SenderDomainHash(std::string_view sender) {
  return NameHash(smtp::ToLowerAscii(sender.substr(sender.rfind('@') + 1)));
}

bool EndsFault(const PrimaryOutcome& delivery, const PrimaryFault& fault) {
  return delivery.started >= fault.since &&
         (fault.sender == 0 || fault.sender == SenderDomainHash(delivery.sender));
}

bool AcceptsAnyMailbox(const MailboxProbe& probe) {
  return probe.Has(true, MailboxVerdict::kAccepted) || probe.Has(false, MailboxVerdict::kAccepted);
}

}  // namespace

void PrimaryMonitor::AddEvidence(const PrimaryOutcome& outcome) {
  const DeferralKind kind = *outcome.deferral;
  if (kind == DeferralKind::kRelay && state_.faults.contains("")) {
    episodes_[""].last = outcome.started;
    if (state_.stalled_since == kNotYet) return;
  }
  Episode& episode = episodes_[std::string(outcome.domain)];
  Evidence& evidence = episode.evidence;
  episode.untested = true;
  episode.last = std::max(episode.last, outcome.started);
  // The probe must repeat a refusal, if there is one.
  const bool is_refusal = kind == DeferralKind::kRefused || kind == DeferralKind::kDoubted;
  if (!episode.relay && (is_refusal || kind == DeferralKind::kRelay || evidence.refusal.empty()))
    episode.address = outcome.address;
  if (evidence.first == kNotYet) evidence.first = outcome.started;
  if (kind == DeferralKind::kMailbox) return;
  const std::string reply = StoredReply(outcome.reply);
  const std::string_view local = outcome.address.substr(0, outcome.address.rfind('@'));
  const std::string mailbox =
      format("{}@{}", smtp::WithoutExtension(local, outcome.delimiters), outcome.domain);
  if (is_refusal) {
    evidence.denied |= outcome.denied;
    if (!outcome.denied && evidence.senders.size() < 2)
      evidence.senders.insert(SenderDomainHash(outcome.sender));
    CountMailbox(mailbox, outcome.known ? &evidence.refused : &evidence.refused_unknown);
    if (outcome.known) episode.doubted = episode.last;
    if (outcome.known || evidence.refusal.empty()) evidence.refusal = reply;
  } else if (kind == DeferralKind::kRelay) {
    if (episode.relay) return;
    episode.relay = {outcome.started, format("the primary refuses mail from this relay: {}", reply),
                     SenderDomainHash(outcome.sender)};
  } else {
    CountMailbox(mailbox, &evidence.deferred);
    evidence.deferral = reply;
    // A message that is deferred while later mail is delivered has a problem of its own.
    if (kind != DeferralKind::kBroken || outcome.accepted < delivered_at_) return;
    evidence.broken_at = episode.last;
    CountMailbox(mailbox, &broken_);
  }
}

void PrimaryMonitor::RefuteByDelivery(const PrimaryOutcome& outcome, absl::Time now) {
  last_delivered_[NameHash(outcome.domain)] = outcome.address;
  for (const std::string_view key : {outcome.domain, std::string_view()}) {
    const auto fault = state_.faults.find(key);
    if (fault == state_.faults.end() || !EndsFault(outcome, fault->second)) continue;
    state_.faults.erase(fault);
    state_.retry_at = now;
  }
  const auto found = episodes_.find(outcome.domain);
  if (found == episodes_.end()) return;
  Episode& episode = found->second;
  if (episode.relay && EndsFault(outcome, *episode.relay)) episode.relay.reset();
  if (outcome.started >= episode.evidence.first)
    Refute(found->first, episode, outcome.started, now);
}

void PrimaryMonitor::Refute(const std::string& domain, Episode& episode, absl::Time until,
                            absl::Time now) {
  episode.evidence = {};
  episode.untested = episode.relay || episode.last > until;
  if (episode.doubted == kNotYet) return;
  if (episode.doubted <= until) episode.doubted = kNotYet;
  RecordRefutation(domain, until, now);
}

void PrimaryMonitor::RecordRefutation(std::string_view name, absl::Time until, absl::Time now) {
  std::erase_if(state_.refuted, [&](const auto& one) { return now > one.second + times_.guard; });
  if (state_.refuted.size() >= kRefutationsMax) {
    state_.refuted.erase(
        std::ranges::min_element(state_.refuted, {}, [](const auto& one) { return one.second; }));
  }
  absl::Time& refuted = state_.refuted[NameHash(name)];
  refuted = std::max(refuted, until);
}

std::optional<MailboxQuestion> PrimaryMonitor::TakeMailboxProbe(absl::Time now) {
  if (probed_domain_ || state_.phase == PrimaryPhase::kFailing) return std::nullopt;
  const absl::Duration recheck = std::min(times_.probe_interval, kRefusalRecheck);
  Episode* next = nullptr;
  for (auto& [domain, episode] : episodes_) {
    const Evidence& evidence = episode.evidence;
    const bool lasts =
        state_.faults.contains(domain) || evidence.deferred.size() >= kFailedMailboxesMin;
    if (!(episode.untested || lasts) || state_.PauseFor(domain) != nullptr) continue;
    // Another node may yet deliver that mail.
    if (episode.relay && absl::AbsDuration(now - episode.relay->since) < recheck) continue;
    const bool urgent = episode.untested && episode.doubted != kNotYet;
    const absl::Duration interval = urgent ? recheck / 2 : times_.probe_interval;
    if (absl::AbsDuration(now - episode.probed_at) < interval) continue;
    if (next != nullptr && next->probed_at <= episode.probed_at) continue;
    next = &episode;
    probed_domain_ = domain;
  }
  if (next == nullptr) return std::nullopt;
  next->untested = false;
  next->probed_at = now;
  next->probed_last = next->last;
  const auto delivered = last_delivered_.find(NameHash(*probed_domain_));
  return MailboxQuestion{*probed_domain_, next->address,
                         delivered == last_delivered_.end() ? "" : delivered->second};
}

void PrimaryMonitor::OnMailboxProbe(const MailboxProbe& probe, absl::Time now) {
  const std::string& domain = probe.question.domain;
  if (probed_domain_ != domain) return;
  probed_domain_.reset();
  const auto found = episodes_.find(domain);
  if (found == episodes_.end()) return;
  Episode& episode = found->second;
  Evidence& evidence = episode.evidence;
  // A probe only adds to the evidence of mail.
  for (const ProbedMailbox& one : probe.mailboxes) {
    if (one.address == probe.question.failed) continue;
    if (one.own && one.verdict == MailboxVerdict::kUnknown && !evidence.refusal.empty()) {
      CountMailbox(one.address, &evidence.refused);
    } else if (one.own && one.verdict == MailboxVerdict::kDeferred && !evidence.deferral.empty()) {
      CountMailbox(one.address, &evidence.deferred);
    }
  }
  const bool stalled = JudgeStall(probe, episode, now);
  const bool works = probe.Has(true, MailboxVerdict::kAccepted);
  // The primary has just been repaired, or refuses after the content, or only that sender.
  const bool unreproduced = !evidence.refusal.empty() && probe.AcceptsFailedAddress();
  if (!stalled) {
    if (AcceptsAnyMailbox(probe) && !(unreproduced && evidence.denied))
      Pass(works ? domain : "", now);
    JudgeFault(probe, episode, now);
  }
  if (unreproduced) {
    if (evidence.unreproduced_at == kNotYet) evidence.unreproduced_at = now;
    if (evidence.denied && episode.last > evidence.unreproduced_at)
      JudgeRefusals(probe, evidence, now);
  } else if (works) {
    if (!evidence.senders.empty())
      RecordRefutation(probe.question.failed, episode.probed_last, now);
    Refute(domain, episode, episode.probed_last, now);
  } else {
    JudgeRefusals(probe, evidence, now);
  }
  if (stalled || !probe.reached || state_.paused()) return;
  if (!state_.down()) {
    state_.stalled_since = kNotYet;
    state_.last_error.clear();
  } else if (std::ranges::all_of(
                 episodes_, [](const auto& one) { return one.second.evidence.refusal.empty(); })) {
    EndOutage(now);
  }
}

bool PrimaryMonitor::JudgeStall(const MailboxProbe& probe, const Episode& episode, absl::Time now) {
  const Evidence& evidence = episode.evidence;
  const bool is_only_domain = std::ranges::all_of(probe.mailboxes, &ProbedMailbox::own);
  const bool others_too = probe.Has(false, MailboxVerdict::kDeferred);
  // The primary may refuse sessions of the probing node alone, and fail one lookup for another.
  const bool is_one_lookup = evidence.broken_at != kNotYet && evidence.deferred.size() == 1;
  const bool defers_all = (!probe.reached && !is_one_lookup) ||
                          (evidence.deferred.size() >= kFailedMailboxesMin &&
                           !AcceptsAnyMailbox(probe) && (is_only_domain || others_too));
  const bool fails_after_rcpt =
      probe.AcceptsFailedAddress() && broken_.size() >= kBrokenMailboxesMin;
  if (evidence.deferred.empty()) {
    // This domain's mail cannot begin a stall, but its probe may show that one goes on.
    const bool defers = probe.Has(true, MailboxVerdict::kDeferred) && !AcceptsAnyMailbox(probe);
    return state_.stalled_since != kNotYet &&
           (fails_after_rcpt || (defers && (is_only_domain || others_too)));
  }
  if (delivered_at_ > episode.last || !(defers_all || fails_after_rcpt)) return false;
  Stall(episode.last, evidence.deferral);
  if (defers_all && evidence.broken_at > state_.returned_at) {
    if (state_.phase == PrimaryPhase::kReturning) {
      futile_returns_ = std::min(futile_returns_ + 1, kFutileReturnsMax);
    }
    failed_at_ = std::max(failed_at_, evidence.broken_at);
    Fail(evidence.broken_at, now);
  }
  return true;
}

void PrimaryMonitor::JudgeFault(const MailboxProbe& probe, Episode& episode, absl::Time now) {
  const std::string& domain = probe.question.domain;
  const Evidence& evidence = episode.evidence;
  const bool works = probe.Has(true, MailboxVerdict::kAccepted);
  const bool blocked =
      !works && (!probe.reached || probe.Has(true, MailboxVerdict::kRelayRefused) ||
                 probe.Has(true, MailboxVerdict::kDeferred));
  std::optional<PrimaryFault> relay = std::exchange(episode.relay, std::nullopt);
  // Then the refusal concerns one address, such as one that the primary forwards.
  if (works && !probe.AcceptsFailedAddress()) relay.reset();
  // Only a delivery ends a fault, because a probe has another sender and no content.
  if (std::exchange(episode.blocked, blocked) && !blocked &&
      (relay || state_.faults.contains(domain) ||
       evidence.deferred.size() >= kFailedMailboxesMin)) {
    state_.retry_at = now;
  }
  if (relay) {
    if (blocked) relay->sender = 0;
    const bool is_wide = !AcceptsAnyMailbox(probe) && delivered_at_ < relay->since &&
                         probe.Has(false, MailboxVerdict::kRelayRefused);
    return AddFault(is_wide ? "" : domain, *std::move(relay), now);
  }
  if (works || state_.down() || now < evidence.first + times_.down_after) return;
  const bool defers = blocked && evidence.deferred.size() >= kFailedMailboxesMin;
  const bool undecided =
      state_.phase == PrimaryPhase::kReturning && !state_.passed &&
      evidence.refused.size() + evidence.refused_unknown.size() >= kFailedMailboxesMin;
  if (!defers && !undecided) return;
  AddFault(domain,
           {evidence.first, format("the primary accepts no recipient of the domain: {}",
                                   defers ? evidence.deferral : evidence.refusal)},
           now);
}

void PrimaryMonitor::AddFault(const std::string& domain, PrimaryFault fault, absl::Time now) {
  const PrimaryFault* const former = state_.FaultFor(domain);
  // The fault of one sender must not hide a fault of all.
  if (former != nullptr && (former->sender == 0 || fault.sender != 0)) return;
  if (former != nullptr) state_.told_paused.erase(NameHash(domain));
  if (!domain.empty() && state_.faults.size() >= kPrimaryFaultsMax) return;
  state_.faults[domain] = std::move(fault);
  recovered_.erase(NameHash(domain));
  if (domain.empty()) episodes_[""] = {{}, std::nullopt, "", now, kNotYet, now};
}

void PrimaryMonitor::JudgeRefusals(const MailboxProbe& probe, const Evidence& evidence,
                                   absl::Time now) {
  if (evidence.refusal.empty()) return;
  // A probing node that is refused itself could not have found a mailbox.
  const bool is_blind = !probe.reached || probe.Has(true, MailboxVerdict::kRelayRefused);
  if (is_blind && evidence.refused.size() + evidence.refused_unknown.size() < kOwnMailboxesMax)
    return;
  // Unrecognized words for one sender may be about that sender.
  if (!evidence.denied && evidence.senders.size() < 2 &&
      !probe.Has(true, MailboxVerdict::kUnknown) && !probe.Has(true, MailboxVerdict::kRefused))
    return;
  // A primary that has accepted nothing since its return may have no mailboxes at all.
  const bool counts_unknown = state_.phase == PrimaryPhase::kReturning && !state_.passed;
  const auto count = [counts_unknown](const Evidence& one) {
    return one.refused.size() + (counts_unknown ? one.refused_unknown.size() : 0);
  };
  size_t total = 0;
  for (const auto& [domain, episode] : episodes_) total += count(episode.evidence);
  const bool is_wide = (total > count(evidence) || probe.Has(false, MailboxVerdict::kUnknown)) &&
                       !AcceptsAnyMailbox(probe) && delivered_at_ < evidence.first &&
                       now >= trial_passed_at_ + times_.guard;
  size_t known = evidence.refused.size();
  for (const ProbedMailbox& one : probe.mailboxes) {
    if (!one.own && one.verdict == MailboxVerdict::kUnknown) ++known;
  }
  const size_t refused = is_wide ? std::max(total, known) : count(evidence);
  const bool are_several =
      evidence.refused.size() >= kFailedMailboxesMin || (is_wide && known >= kWideMailboxesMin);
  if (!are_several && refused < kUnknownMailboxesMin) return;
  Pause(is_wide ? "" : probe.question.domain, refused, evidence.refusal, now);
}

void PrimaryMonitor::Pause(const std::string& domain, size_t refused, const std::string& reply,
                           absl::Time now) {
  if (!domain.empty() && state_.pauses.size() >= kGuardDomainPausesMax) return;
  // The pause begins before most of the waiting mail has been tried.
  const bool are_many = refused >= kOwnMailboxesMax &&
                        std::max<uint64_t>(refused, waiting_) > kUnknownMailboxesMin / 2;
  state_.pauses[domain] = {
      now, now + (are_many ? kGuardPause : kGuardPauseOnFewRefusals),
      format("the primary refused {} recipients{} and accepted none: {}", refused,
             domain.empty() ? ", fails for several domains," : "", reply)};
  state_.passed_domains.erase(NameHash(domain));
  recovered_.erase(NameHash(domain));
  if (!domain.empty()) {
    state_.faults.erase(domain);
    episodes_.erase(domain);
    return;
  }
  state_.faults.clear();
  episodes_.clear();
  if (!state_.down())
    state_.down_since = state_.stalled_since == kNotYet ? now : state_.stalled_since;
}

void PrimaryMonitor::ExpireEpisodes(const PrimaryContext& context, absl::Time now) {
  std::erase_if(episodes_, [&](const auto& one) {
    const auto& [domain, episode] = one;
    const uint64_t waiting = domain.empty() ? context.waiting : context.waiting_at(domain);
    // The totals of waiting mail lag a little.
    if (now >= episode.last + (waiting == 0 ? kRefusalRecheck : kEpisodeLifetime)) {
      state_.faults.erase(domain);
      return true;
    }
    // A refuted episode stays for an interval, to limit the rate of probes.
    return episode.evidence.first == kNotYet && !episode.untested && probed_domain_ != domain &&
           !state_.faults.contains(domain) && now >= episode.probed_at + times_.probe_interval;
  });
}

}  // namespace holdfast::node
