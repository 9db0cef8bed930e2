#include "node/outbound/outcomes/path_evidence.h"

#include <algorithm>

#include "base/text.h"
#include "node/outbound/delivery/connect_probe.h"
#include "node/outbound/limits/destination_limits.h"
#include "node/outbound/outcomes/refusal_pause.h"
#include "node/outbound/pools/shared_addresses.h"
#include "node/outbound/pools/source.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kSeriesLifetime = absl::Hours(2);
constexpr absl::Duration kWitnessTimeout = absl::Seconds(30);
// The witness's message may have been bad, so another follows if other nodes go on delivering.
constexpr absl::Duration kNextWitnessAfter = absl::Minutes(1);
constexpr int kEarlyRetriesMax = 5;
// Long enough for the delay DSN, which has another sender.
constexpr absl::Duration kOneSenderDoubt = absl::Minutes(2);
// Deferrals are a fault once they have outlasted the first regular retry.
constexpr absl::Duration kDeferralsAreFaultAfter = absl::Minutes(4);
constexpr size_t kMovesToPause = 3;
constexpr absl::Duration kMailboxLifetime = absl::Hours(1);

PausedMail RelayFaultScope() { return {.kind = PausedKind::kNextHop, .is_fault = true}; }

// The past or present record that all receivers refuse the relay, or null. WideRefusals uses the
// same scope for a refused setting, and names one receiver.
const Pause* RelayFaultOf(const PolicySnapshot& policy) {
  const Pause* const fault = policy.pauses() ? policy.pauses()->Find(RelayFaultScope()) : nullptr;
  return fault != nullptr && fault->test && fault->test->receiver == "*" ? fault : nullptr;
}

bool IsDsnToMx(const PathView& view, std::string_view sender) {
  return view.kind == HopKind::kMx && sender.empty();
}

bool IsOfTask(const PathRefusal& refusal, const AttemptTask& task) {
  return refusal.queue_id == task.queue_id && refusal.mail.destination == task.destination;
}

// One recipient stands for its attempt. 0: not this one.
int WeightAsEvidence(const smtp::RecipientOutcome& one) {
  if (!one.answer.from_remote || one.answer.code < 400 || one.answer.meaning.rule) return 0;
  return IsConclusive(one) ? 1 : one.answer.code / 100;
}

bool IsLeftToOtherChecks(const PathView& view, const AttemptTask& task,
                         const smtp::RecipientOutcome& one) {
  // ConnectFaultMonitor does not hear of a failure that counts as throttling.
  const queue::ThrottleVerdict* const throttling = task.throttling();
  const bool is_throttled = view.kind == HopKind::kMx && one.phase >= smtp::Phase::kMail &&
                            throttling && throttling->wait && !throttling->may_be_path_failure;
  if (one.phase == smtp::Phase::kAuth || (PathFailureOf(one, task) && !is_throttled)) return true;
  // WideRefusals pauses the addresses of a pool one by one.
  if (view.path.pooled && IsAboutAddress(one)) return true;
  // Another address of the same account would only evade its rate limit.
  return view.kind != HopKind::kMx && one.about == smtp::About::kPace;
}

// PathRefusal::subject. Refusals that can pause one domain count once for that domain.
std::string SubjectOfRefusal(const PathView& view, const AttemptTask& task,
                             const AttemptFacts& facts, size_t position) {
  const smtp::RecipientOutcome& one = facts.report.outcomes[position];
  const std::string& mailbox = task.recipients[position].recipient.mailbox;
  if (one.answer.meaning.cause == smtp::ReplyCause::kGreylisting && task.attempts_before == 0)
    return "";
  if (view.kind == HopKind::kMx && task.mailer.sender.empty()) return "";
  // An outdated address of one host can make the recipients of all its domains unknown.
  if (view.kind == HopKind::kMx) return IsConclusive(one) ? task.destination : view.path.hop;
  const RouteSettings& route = task.policy->RouteFor(task.destination, task.mailer.sender);
  // A working provider may refuse the null sender.
  if (task.mailer.sender.empty() && route.sender.empty()) return "";
  if (route.fallback && one.phase == smtp::Phase::kMail && !IsConclusive(one)) return mailbox;
  if (view.kind == HopKind::kMailStore) return "";
  const bool is_of_domain =
      SuggestsWiderFault(one, /*configured=*/true) || (facts.wide && facts.wide->is_paused);
  return view.kind == HopKind::kRoute || IsConclusive(one) || (is_of_domain && !route.fallback)
             ? task.destination
             : mailbox;
}

// A next hop that gives moved mail another reason has not confirmed the first source's refusal.
// A witness's refusal always counts, so that no further message is tried.
bool HasOtherReason(const PathView& view, const AttemptTask& task,
                    const smtp::RecipientOutcome& refused, const auto& series_by_source) {
  if (view.kind == HopKind::kMx || task.attempts_before == 0) return false;
  return std::ranges::any_of(series_by_source, [&](const auto& other) {
    return other.first != view.source && !other.second.witness_wanted &&
           other.second.cause != refused.answer.meaning.cause &&
           std::ranges::any_of(other.second.refusals,
                               [&task](const PathRefusal& one) { return IsOfTask(one, task); });
  });
}

bool SharesHostWithOtherLogin(const PolicySettings& policy, const RouteSettings& route) {
  return std::ranges::any_of(policy.routes, [&route](const auto& one) {
    const RouteSettings& other = one.second;
    return other.host == route.host && other.port == route.port && other.login != route.login;
  });
}

}  // namespace

absl::Duration PathView::settle() const {
  return std::clamp(first_retry / 6, absl::Seconds(2), absl::Seconds(10));
}

PathSource PathView::SourceOf(const std::string& address) const {
  return {path.HolderOf(address), path.pooled && kind != HopKind::kMx ? address : ""};
}

std::vector<std::string> PathView::Others() const {
  std::vector<std::string> others = open;
  std::erase_if(others, [this](const std::string& one) {
    return kind == HopKind::kMailStore || SourceOf(one) == source;
  });
  return others;
}

std::vector<std::string> PathView::Witnesses() const {
  std::vector<std::string> others = Others();
  if (!others.empty() || kind != HopKind::kMx || !has_peers) return others;
  others = open;
  std::erase(others, path.used);
  return others;
}

const Pause* PathView::LastPause() const {
  const Pause* last = nullptr;
  for (const Pause* pause : pauses) {
    const PausedMail& mail = pause->mail;
    const bool is_whole =
        mail.place == "*" || (mail.kind == PausedKind::kNextHop && kind != HopKind::kMx);
    const bool is_ours = mail.stops_mail() || (mail.source == path.used && !open.empty());
    if (is_whole && is_ours && (last == nullptr || pause->until > last->until)) last = pause;
  }
  return last;
}

bool PathView::IsPaused() const {
  const Pause* const pause = LastPause();
  return pause != nullptr && pause->Holds(now);
}

PathView PathEvidence::HopOf(const PolicySnapshot& policy, const std::string& destination,
                             const std::string& sender) const {
  const RouteSettings& route = policy.RouteFor(destination, sender);
  const bool is_store = route.lmtp || policy.Hosted(destination) != nullptr;
  const bool may_pause = policy.settings().pause_when_refused && !is_store;
  if (route.kind == NextHopKind::kMx) return {may_pause ? HopKind::kMx : HopKind::kNone};
  if (!may_pause && route.fallback == nullptr) return {};
  const HopKind kind = route.pattern == "*" || route.login ? HopKind::kSmarthost : HopKind::kRoute;
  // Without a login, the sender of a route may be what identifies the account.
  return {is_store ? HopKind::kMailStore : kind,
          format("{}:{} {}", route.host, route.port,
                 route.login ? route.login->account() : route.sender)};
}

PathSource PathEvidence::SourceOf(const AttemptTask& task, HopKind kind) const {
  if (!task.source || !task.source->ip) return {parts_.self};
  const bool by_address = kind != HopKind::kMx && !task.source->request.pool.empty();
  return {task.source->holder, by_address ? task.source->ip->ToString() : ""};
}

PathView PathEvidence::ViewOf(const AttemptTask& task) const {
  PathView view = HopOf(*task.policy, task.destination, task.mailer.sender);
  if (view.kind == HopKind::kNone) return view;
  view.path = parts_.path_of(task);
  view.source = SourceOf(task, view.kind);
  view.now = parts_.clock.Now();
  view.policy = parts_.policy.Current();
  view.first_retry = LimitsOf(*view.policy, task.destination).backoff.first;
  view.pauses = PausesOnPath(*view.policy, view.path, task.mailer);
  view.open = OpenAddresses(view.path, view.pauses, view.now);
  view.has_peers = !parts_.peers.peers().empty();
  std::erase_if(view.pauses, [](const Pause* one) {
    return one->is_path_fault() || (!one->mail.stops_mail() && one->mail.source.empty());
  });
  return view;
}

bool PathEvidence::Compare(const PathView& view, const AttemptTask& task,
                           absl::Time PathRefusal::* result) {
  if (task.attempts_before == 0) return false;
  bool found = false;
  for (auto& [source, series] : hops_[view.hop].series) {
    if (source == view.source) continue;
    for (PathRefusal& one : series.refusals) {
      if (!IsOfTask(one, task)) continue;
      one.*result = parts_.clock.Now();
      if (series.witness_wanted && result == &PathRefusal::accepted_elsewhere)
        hops_[view.hop].witnesses[source].delivered = one.*result;
      series.witness_wanted.reset();
      found = true;
    }
  }
  return found;
}

void PathEvidence::OnDelivery(const AttemptTask& task, const AttemptReport& report) {
  PathView view = HopOf(*task.policy, task.destination, task.mailer.sender);
  if (view.kind == HopKind::kNone || !ShowsAcceptance(task, report)) return;
  view.source = SourceOf(task, view.kind);
  if (!IsDsnToMx(view, task.mailer.sender))
    hops_[view.hop].own[view.source].Add({report.started, report.ended}, parts_.clock.Now());
  Compare(view, task, &PathRefusal::accepted_elsewhere);
}

void PathEvidence::OnRecorded(const queue::AttemptRecorded& attempt,
                              const queue::RecipientFinal& recipient) {
  if (attempt.delivered == 0 || IsExemptMailbox(recipient.address)) return;
  const std::string& sender = recipient.message.sender;
  const PathView view = HopOf(*parts_.policy.Current(), attempt.destination, sender);
  if (view.kind == HopKind::kNone || IsDsnToMx(view, sender)) return;
  Hop& hop = hops_[view.hop];
  // The other node's clock may be ahead.
  const absl::Time now = parts_.clock.Now();
  const absl::Time ended = std::min(attempt.ended, now);
  if (const NodeId leader{attempt.attempt.node_id}; leader != parts_.self) {
    hop.recorded[{leader, attempt.local}].Add({ended - (attempt.ended - attempt.started), ended},
                                              now);
  }
  if (sender.empty()) return;
  hop.last_traffic = ended;
  hop.last_sender = sender;
}

void PathEvidence::NoteMailboxes(const std::vector<queue::Event>& events) {
  const queue::AttemptRecorded* attempt = nullptr;
  for (const queue::Event& event : events) {
    // The events of an attempt's recipients follow its own.
    if (const auto* recorded = std::get_if<queue::AttemptRecorded>(&event)) attempt = recorded;
    const auto* one = std::get_if<queue::RecipientFinal>(&event);
    if (attempt == nullptr || one == nullptr || one->end != queue::RecipientEnd::kDelivered ||
        IsExemptMailbox(one->address))
      continue;
    const absl::Time ended = std::min(attempt->ended, parts_.clock.Now());
    // The leader stands for an address that nodes share, or that is not on the path, as with IPv6.
    const std::string key = smtp::ToLowerAscii(one->address);
    mailboxes_.Add({.node = attempt->attempt.node_id, .mailbox = key}, ended);
    if (!attempt->local.empty()) mailboxes_.Add({.source = attempt->local, .mailbox = key}, ended);
  }
}

bool PathEvidence::IsDeliveredElsewhere(const PathView& view, std::string_view mailbox) const {
  const std::vector<std::string> others = view.Others();
  const std::string key = smtp::ToLowerAscii(mailbox);
  const auto is_recent = [&](const Coordinates& at) {
    return absl::AbsDuration(view.now - mailboxes_.Last(at)) < kMailboxLifetime;
  };
  // The node that has delivered may be down by now.
  const auto by_node = [&](NodeId node) {
    return node != view.source.node && is_recent({.node = node.value(), .mailbox = key});
  };
  const auto by_address = [&](const std::string& address) {
    return is_recent({.source = address, .mailbox = key}) ||
           is_recent({.node = view.path.HolderOf(address).value(), .mailbox = key});
  };
  return !others.empty() && (std::ranges::any_of(others, by_address) ||
                             std::ranges::any_of(parts_.peers.peers(), by_node));
}

LastDelivery PathEvidence::Delivered(const PathView& view,
                                     const std::optional<PathSource>& source) const {
  LastDelivery last;
  const auto hop = hops_.find(view.hop);
  if (hop == hops_.end()) return last;
  // Nodes without addresses of their own are on one machine.
  const bool is_any = !source || view.path.addresses.empty();
  for (const auto& [from, delivery] : hop->second.own) {
    if (is_any || from == *source) last.Add(delivery, view.now);
  }
  for (const auto& [key, delivery] : hop->second.recorded) {
    const auto& [leader, local] = key;
    const PathSource holder = view.SourceOf(local);
    const bool is_known = holder.node != NodeId{} && !IsSharedName(view.path.own);
    if (is_any || (is_known ? holder : PathSource{leader}) == *source) last.Add(delivery, view.now);
  }
  return last;
}

absl::Time PathEvidence::LastTraffic(const PathView& view) const {
  const auto hop = hops_.find(view.hop);
  return hop == hops_.end() ? absl::InfinitePast() : hop->second.last_traffic;
}

const PathEvidence::Witness* PathEvidence::WitnessOf(const PathView& view) const {
  const auto hop = hops_.find(view.hop);
  const bool is_known = hop != hops_.end() && hop->second.witnesses.contains(view.source);
  return is_known ? &hop->second.witnesses.at(view.source) : nullptr;
}

absl::Time PathEvidence::LastMove(const PathView& view) const {
  const Witness* const witness = WitnessOf(view);
  return witness == nullptr ? absl::InfinitePast() : witness->delivered;
}

bool PathEvidence::IsMoving(const PathView& view) const {
  const Witness* const witness = WitnessOf(view);
  return witness != nullptr && witness->deliveries > 0;
}

bool PathEvidence::TakeTurn(const PathView& view, const AttemptTask& task) {
  Hop& hop = hops_[view.hop];
  Witness& witness = hop.witnesses[view.source];
  const bool is_holder =
      witness.queue_id == task.queue_id && witness.destination == task.destination;
  if (!is_holder && absl::AbsDuration(view.now - witness.taken) < kWitnessTimeout) {
    // A receiver that refuses both sources has only bounces to give, and those need no order.
    const auto found = hop.confirmed.find(view.path.hop);
    return found != hop.confirmed.end() && found->second > ConfirmationsCountFrom(view);
  }
  witness.queue_id = task.queue_id;
  witness.destination = task.destination;
  witness.taken = view.now;
  return true;
}

void PathEvidence::EndTurn(const AttemptTask& task, const AttemptReport& report) {
  if (task.attempts_before == 0) return;
  const PathView view = HopOf(*task.policy, task.destination, task.mailer.sender);
  const auto hop = hops_.find(view.hop);
  if (hop == hops_.end()) return;
  for (auto& [source, witness] : hop->second.witnesses) {
    if (witness.queue_id != task.queue_id || witness.destination != task.destination) continue;
    witness.queue_id.clear();
    witness.taken = absl::InfinitePast();
    if (source == SourceOf(task, view.kind)) continue;
    if (report.HasOutcome(smtp::OutcomeClass::kPermanent)) {
      witness.deliveries = 0;
    } else if (ShowsAcceptance(task, report)) {
      witness.delivered = parts_.clock.Now();
      ++witness.deliveries;
    }
  }
}

absl::Time PathEvidence::ConfirmationsCountFrom(const PathView& view) const {
  const absl::Time delivered = Delivered(view, std::nullopt).ended;
  const Pause* const fault = view.kind == HopKind::kMx ? RelayFaultOf(*view.policy) : nullptr;
  return fault == nullptr || fault->Holds(view.now) ? delivered : std::max(delivered, fault->until);
}

void PathEvidence::OnConfirmed(const PathView& view, const AttemptTask& task) {
  if (IsDsnToMx(view, task.mailer.sender)) return;
  std::map<std::string, absl::Time>& confirmed = hops_[view.hop].confirmed;
  std::erase_if(confirmed, [&, from = ConfirmationsCountFrom(view)](const auto& one) {
    return one.second <= from || one.second > view.now;
  });
  if (confirmed.size() < RefusalSeries::kSubjectsToFail) confirmed[view.path.hop] = view.now;
}

absl::Time PathEvidence::RelayRefusedAt(const PathView& view) const {
  const auto hop = hops_.find(view.hop);
  if (view.kind != HopKind::kMx || hop == hops_.end() ||
      hop->second.confirmed.size() < RefusalSeries::kSubjectsToFail)
    return absl::InfiniteFuture();
  const auto [first, last] = std::ranges::minmax_element(
      hop->second.confirmed, {}, [](const auto& one) { return one.second; });
  return first->second > ConfirmationsCountFrom(view) ? last->second : absl::InfiniteFuture();
}

bool PathEvidence::IsRefusedEverywhere(const PathView& view) const {
  if (view.kind == HopKind::kMx) {
    const Pause* const fault = RelayFaultOf(*view.policy);
    return RelayRefusedAt(view) <= view.now || (fault != nullptr && fault->Holds(view.now) &&
                                                Delivered(view, std::nullopt).ended < fault->from);
  }
  // Mail that has moved is refused at a source without a series of its own, so any series counts.
  const auto hop = hops_.find(view.hop);
  return hop != hops_.end() && std::ranges::any_of(hop->second.series, [&](const auto& one) {
           return AgainstHop(view, one.second).has_value();
         });
}

std::string PathEvidence::BestOther(const PathView& view) const {
  const std::vector<std::string> others = view.Witnesses();
  const auto best = std::ranges::max_element(others, {}, [&](const std::string& address) {
    return Delivered(view, view.SourceOf(address)).started;
  });
  return best == others.end() ? "" : *best;
}

void PathEvidence::OnVerdict(const AttemptTask& task, const AttemptFacts& facts,
                             const AttemptVerdict& verdict) {
  const AttemptReport& report = facts.report;
  EndTurn(task, report);
  if (report.HasOutcome(smtp::OutcomeClass::kInDoubt)) {
    // It may have arrived, so it is neither retried early nor moved.
    for (auto& [source, series] : hops_[ViewOf(task).hop].series) {
      for (PathRefusal& one : series.refusals) one.is_queued &= !IsOfTask(one, task);
    }
    return;
  }
  const auto refused = std::ranges::max_element(report.outcomes, {}, WeightAsEvidence);
  if (refused == report.outcomes.end() || WeightAsEvidence(*refused) == 0 ||
      facts.has_switched_route || ShowsAcceptance(task, report))
    return;
  const PathView view = ViewOf(task);
  if (view.kind == HopKind::kNone) return;
  const auto position = static_cast<size_t>(refused - report.outcomes.begin());
  const bool was_compared = !HasOtherReason(view, task, *refused, hops_[view.hop].series) &&
                            Compare(view, task, &PathRefusal::refused_elsewhere);
  const std::optional<OutcomeRule> rule = verdict.recipients[position].rule;
  // Mail that has failed while the path worked has a cause of its own.
  const bool has_own_cause =
      (task.attempts_before > 0 && task.accepted < Delivered(view, view.source).started) ||
      (facts.wide && facts.wide->is_narrowed);
  const bool is_urgent = facts.recipients[position].calls_for_fallback &&
                         view.kind != HopKind::kMx && refused->about != smtp::About::kPace &&
                         refused->phase != smtp::Phase::kAuth && !view.Others().empty();
  if (rule != OutcomeRule::kUnprovenPath && !is_urgent &&
      (has_own_cause || IsLeftToOtherChecks(view, task, *refused)))
    return;
  const smtp::ReplyMeaning& meaning = refused->answer.meaning;
  Series& series = hops_[view.hop].series[view.source];
  series.Add({.group = task.group,
              .queue_id = task.queue_id,
              .mail = RefusedMailOf(task),
              .sender = task.mailer.sender,
              .subject = SubjectOfRefusal(view, task, facts, position),
              .started = report.started,
              .ended = report.ended,
              .is_permanent = refused->answer.code >= 500,
              .is_conclusive = IsConclusive(*refused),
              .is_unknown_recipient = meaning.IsCertainly(smtp::ReplyCause::kNoSuchRecipient),
              .is_queued = rule != OutcomeRule::kPermanent && !facts.is_in_doubt_at_first_hop,
              .is_urgent = is_urgent,
              .refused_elsewhere = was_compared ? view.now : absl::InfinitePast()});
  if (series.refusals.back().subject.empty() && !series.destination.empty()) return;
  series.destination = task.destination;
  series.mailer = task.mailer;
  series.address = view.path.used;
  series.reply = smtp::Printable(refused->answer.ToString(), kEvidenceReplyBytesMax);
  series.cause = meaning.cause;
}

SeriesSummary PathEvidence::Summarize(const PathView& view, const Series& series,
                                      const std::optional<PathSource>& source) const {
  LastDelivery refuted = Delivered(view, source);
  // After a pause, only new refusals count.
  if (const Pause* const pause = view.LastPause(); pause != nullptr && !pause->Holds(view.now))
    refuted.Add({pause->until, pause->until}, absl::InfiniteFuture());
  return series.Summarize(refuted, view.settle(), view.now);
}

std::optional<SeriesSummary> PathEvidence::AgainstHop(const PathView& view,
                                                      const Series& series) const {
  if (view.kind == HopKind::kMx) return std::nullopt;
  const SeriesSummary sum = Summarize(view, series, std::nullopt);
  // MassFailureWatch also withdraws the suppressions of such mail.
  if (sum.is_of_unknown_recipients && !series.mailer.subqueue.stream.empty()) return std::nullopt;
  const std::string& accepted = hops_.at(view.hop).last_sender;
  const bool is_other =
      (!sum.only_sender.empty() && sum.only_sender != accepted) ||
      (!sum.only_sender_domain.empty() && sum.only_sender_domain != SenderDomainOf(accepted));
  const bool may_be_sender = !accepted.empty() && is_other &&
                             view.now < sum.first + kOneSenderDoubt &&
                             sum.refusals < RefusalSeries::kRefusalsMax;
  return sum.is_suspect && !may_be_sender ? std::optional(sum) : std::nullopt;
}

std::optional<SeriesSummary> PathEvidence::Suspicion(const PathView& view) const {
  const auto hop = hops_.find(view.hop);
  if (view.kind == HopKind::kNone || hop == hops_.end()) return std::nullopt;
  const auto found = hop->second.series.find(view.source);
  if (found == hop->second.series.end()) return std::nullopt;
  const SeriesSummary sum = Summarize(view, found->second, view.source);
  if (!sum.is_suspect) return std::nullopt;
  return sum.may_be_source() && !view.Others().empty() ? sum : AgainstHop(view, found->second);
}

bool PathEvidence::IsPremature(const AttemptTask& task, bool is_of_whole_hop) const {
  const PathView view = ViewOf(task);
  if (view.kind < HopKind::kMx) return false;
  if (view.IsPaused()) return true;
  if (is_of_whole_hop && view.kind != HopKind::kMx &&
      view.policy->RouteFor(task.destination, task.mailer.sender).fallback != nullptr &&
      IsRefusedEverywhere(view))
    return true;
  const std::optional<SeriesSummary> sum = Suspicion(view);
  return sum && (!is_of_whole_hop || (sum->may_be_source() && !view.Others().empty()));
}

std::string PathEvidence::TakeWitness(const AttemptTask& task) {
  const auto hop = hops_.find(HopOf(*task.policy, task.destination, task.mailer.sender).hop);
  if (hop == hops_.end()) return "";
  for (auto& [source, series] : hop->second.series) {
    if (!series.witness_wanted) continue;
    const auto found = std::ranges::find_if(
        series.refusals, [&task](const PathRefusal& one) { return IsOfTask(one, task); });
    if (found == series.refusals.end() || found->was_compared() || !found->is_queued) continue;
    PathView view = ViewOf(task);
    view.source = source;
    if (TakeTurn(view, task)) return BestOther(view);
  }
  return "";
}

void PathEvidence::RetryOne(const PathView& view, Series& series) {
  if (series.retries >= kEarlyRetriesMax || view.now < series.retried + view.settle()) return;
  // The first may have been removed or held since.
  int skipped = 0;
  for (const PathRefusal& one : series.refusals) {
    if (!one.is_queued || one.was_compared() || skipped++ < series.retries / 2) continue;
    ++series.retries;
    series.retried = view.now;
    return parts_.retry(one.group, {one.queue_id});
  }
}

void PathEvidence::RetryAll(Series& series) {
  std::map<GroupId, std::set<std::string>> batches;
  for (PathRefusal& one : series.refusals) {
    if (std::exchange(one.is_queued, false)) batches[one.group].insert(one.queue_id);
  }
  for (const auto& [group, batch] : batches) parts_.retry(group, batch);
}

void PathEvidence::PauseSource(const PathView& view, const Series& series) {
  Begin(view, series,
        {.kind = PausedKind::kNextHop,
         .place = view.kind == HopKind::kMx ? "*" : view.path.hop,
         .source = series.address});
}

bool PathEvidence::CompareSources(const PathView& view, const SeriesSummary& sum, Series& series) {
  if (view.Others().empty()) return true;
  if (sum.blames_source) {
    PauseSource(view, series);
    return false;
  }
  // The source has the last turn, because the receiver may have recovered meanwhile.
  if (sum.works_elsewhere()) {
    RetryOne(view, series);
    return false;
  }
  if (sum.refused_elsewhere != absl::InfinitePast() &&
      LastTraffic(view) < sum.refused_elsewhere + kNextWitnessAfter)
    return true;
  series.witness_wanted = series.witness_wanted.value_or(view.now);
  if (view.now >= hops_[view.hop].witnesses[view.source].taken + kWitnessTimeout)
    RetryOne(view, series);
  return view.now >= *series.witness_wanted + kWitnessTimeout;
}

void PathEvidence::Begin(const PathView& view, const Series& series, const PausedMail& mail) {
  if (!view.policy->settings().pause_when_refused) return;
  PauseTest test{.cause = series.cause,
                 .interval = mail.is_fault ? absl::ZeroDuration()
                                           : std::min(PauseTest().interval, view.first_retry),
                 .destination = series.destination,
                 .sender = series.mailer.sender,
                 .receiver = view.kind == HopKind::kMx ? "*" : view.path.receiver};
  if (mail.stops_mail()) {
    for (const PathRefusal& one : series.refusals) AddToEvidence(one.mail, &test);
    test.quick_trials = kQuickTrialsOfNextHop;
  }
  std::string whose = mail.sender.empty() ? "this cluster" : mail.sender;
  if (!mail.source.empty()) whose = format("{} of node {}", mail.source, view.source.node.value());
  BeginRefusalPause(pause_store_, *view.policy, mail, kAutoPauseDuration,
                    format("{} all mail from {}: {} ({} attempts in a row)",
                           view.kind == HopKind::kMx ? "MX hosts reject" : "the next hop rejects",
                           whose, series.reply, series.refusals.size()),
                    std::move(test));
}

void PathEvidence::ActOnHop(const PathView& view, const AttemptTask& sample, const Series& series) {
  const std::optional<SeriesSummary> sum = AgainstHop(view, series);
  if (!sum || !sum->has_failed) return;
  if (!sum->is_of_unknown_recipients && parts_.divert(sample, series.reply)) return;
  if (view.kind == HopKind::kMailStore) return;
  // Deferred mail waits anyway, and a pause would extend its expiry.
  if (!sum->is_permanent && sum->last < sum->first + kDeferralsAreFaultAfter) return;
  const RouteSettings& route = view.policy->RouteFor(sample.destination, sample.mailer.sender);
  if (sum->is_permanent && route.pattern == "*" && !route.sender.empty())
    return Begin(view, series, {.sender = route.sender});
  // A pause of the host would also stop the mail of its other accounts.
  const bool only_reports = !sum->is_permanent || !route.sender.empty() ||
                            SharesHostWithOtherLogin(view.policy->settings(), route);
  const PausedMail mail{
      .kind = PausedKind::kNextHop, .place = view.path.hop, .is_fault = only_reports};
  const Pause* const former = view.policy->pauses() ? view.policy->pauses()->Find(mail) : nullptr;
  if (former == nullptr || former->until < sum->last) Begin(view, series, mail);
}

bool PathEvidence::Review(const std::string& hop, const PathSource& source, Series& series) {
  AttemptTask sample;
  sample.policy = parts_.policy.Current();
  sample.destination = series.destination;
  sample.mailer = series.mailer;
  sample.transaction.reverse_path = series.mailer.sender;
  PathView view = ViewOf(sample);
  if (view.kind == HopKind::kNone || view.hop != hop) return false;
  view.source = source;
  view.path.used = series.address;
  const absl::Time refuted = Delivered(view, source).started;
  Witness& witness = hops_[hop].witnesses[source];
  if (refuted > witness.delivered || view.IsPaused()) witness.deliveries = 0;
  if (witness.deliveries >= kMovesToPause) PauseSource(view, series);
  // Mail that is under way may be accepted in a moment.
  if (view.now >= RelayRefusedAt(view) + view.settle()) Begin(view, series, RelayFaultScope());
  std::erase_if(series.refusals, [&](const auto& one) {
    return one.ended < refuted || absl::AbsDuration(view.now - one.ended) > kSeriesLifetime;
  });
  const SeriesSummary sum = Summarize(view, series, source);
  if (view.IsPaused() && !view.LastPause()->mail.stops_mail()) RetryAll(series);
  const PathRefusal* const last = series.refusals.empty() ? nullptr : &series.refusals.back();
  // The fallback is for a failure of the next hop, and not of one source.
  if (last != nullptr && last->is_urgent && !last->was_compared() && !view.IsPaused() &&
      !sum.has_failed && sum.may_be_source() && sum.accepted_elsewhere < last->ended &&
      view.now < last->ended + view.settle()) {
    // By then its outcome is recorded.
    if (view.now < last->ended + kTickInterval || series.witness_wanted) return true;
    series.witness_wanted = view.now;
    parts_.retry(last->group, {last->queue_id});
  } else if (!sum.has_failed || view.IsPaused()) {
    series.witness_wanted.reset();
    series.retries = 0;
  } else if (CompareSources(view, sum, series)) {
    ActOnHop(view, sample, series);
  }
  return !series.refusals.empty();
}

void PathEvidence::Tick() {
  const PathView direct{.now = parts_.clock.Now(), .policy = parts_.policy.Current()};
  const Pause* const fault = RelayFaultOf(*direct.policy);
  if (fault != nullptr && fault->Holds(direct.now) &&
      Delivered(direct, std::nullopt).ended > fault->from)
    pause_store_.End(*fault, "a message was delivered");
  for (auto& [name, hop] : hops_) {
    for (auto one = hop.series.begin(); one != hop.series.end();) {
      one = Review(name, one->first, one->second) ? std::next(one) : hop.series.erase(one);
    }
  }
}

}  // namespace holdfast::node
