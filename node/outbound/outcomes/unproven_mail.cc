#include "node/outbound/outcomes/unproven_mail.h"

#include <algorithm>

#include "node/outbound/delivery/failure_classes.h"
#include "node/outbound/pools/source.h"
#include "queue/state/queue_state.h"

namespace holdfast::node {
namespace {

// Each look at waiting mail costs a write.
constexpr absl::Duration kLookIntervalMin = absl::Seconds(1);
constexpr absl::Duration kLookIntervalMax = absl::Seconds(20);
constexpr int kLooksPerSecond = 50;  // In the long run.

absl::Duration LookRound(size_t units) { return absl::Seconds(units) / kLooksPerSecond; }

void SendFrom(const std::string& address, const PathView& view, AttemptTask& task) {
  if (!std::ranges::contains(view.open, address)) return;
  if (task.source == nullptr && address == view.path.own) return;
  if (task.source == nullptr) task.source = std::make_shared<Source>();
  task.source->trial = address;
}

bool HasSentContent(const AttemptReport& report) {
  return std::ranges::any_of(report.outcomes, [](const auto& one) {
    return one.phase > smtp::Phase::kData && one.answer.from_remote;
  });
}

bool NeedsEvidence(const AttemptTask& task, const smtp::RecipientOutcome& one) {
  const smtp::ReplyMeaning& meaning = one.answer.meaning;
  if (!one.answer.from_remote || one.answer.code < 400 || meaning.rule) return false;
  const bool is_of_message =
      meaning.cause == smtp::ReplyCause::kContent ||
      (meaning.cause == smtp::ReplyCause::kSenderDomain && one.phase > smtp::Phase::kData);
  // A repeat of such forwarded mail would only harm the reputation of a second address.
  return !task.is_forwarded || !is_of_message;
}

bool HasRule(const AttemptVerdict& verdict, OutcomeRule rule) {
  return std::ranges::contains(verdict.recipients, rule, &RecipientRuling::rule);
}

// By the rule other_address, after a 5xx. Nodes that only failed to connect are in both lists.
bool HasMovedFrom(const AttemptTask& task, const std::string& address) {
  if (!task.source) return false;
  const command::SourceHistory& history = task.source->history;
  return history.first_refused_us() != 0 && std::ranges::count(history.blocked(), address) >
                                                std::ranges::count(history.refused(), address);
}

// The rule suspected_fault has deferred the content. Recipients that were deferred at RCPT wait
// too, because their retry would send it again.
bool IsSuspectedContent(const AttemptReport& heard, const AttemptVerdict& verdict) {
  if (!HasRule(verdict, OutcomeRule::kSuspectedFault) || !HasSentContent(heard)) return false;
  for (size_t i = 0; i < heard.outcomes.size(); ++i) {
    const std::optional<OutcomeRule> rule = verdict.recipients[i].rule;
    if (rule != OutcomeRule::kSuspectedFault && rule != OutcomeRule::kPermanent &&
        (heard.outcomes[i].phase != smtp::Phase::kRcpt || heard.outcomes[i].answer.code / 100 != 4))
      return false;
  }
  return true;
}

// What a replay needs, for the recipients that stay open.
AttemptReport OpenPartOf(const AttemptReport& heard, const AttemptVerdict& verdict,
                         bool is_suspected) {
  AttemptReport open;
  open.ended = heard.ended;
  open.host = heard.host;
  open.dkim = heard.dkim;
  for (size_t i = 0; i < heard.outcomes.size(); ++i) {
    if (verdict.recipients[i].rule == OutcomeRule::kPermanent ||
        heard.outcomes[i].outcome == smtp::OutcomeClass::kDelivered)
      continue;
    open.hosts.push_back(i < heard.hosts.size() ? heard.hosts[i] : heard.host);
    // Other rules' deferrals stay deferrals.
    const bool is_unproven = verdict.recipients[i].rule == OutcomeRule::kUnprovenPath ||
                             (is_suspected && verdict.recipients[i].rule);
    std::vector<std::string>& lines =
        open.outcomes.emplace_back((is_unproven ? heard : verdict.report).outcomes[i]).answer.lines;
    std::string text = format("{}", fmt::join(lines, " / "));
    if (text.size() > queue::kReplyTextBytesMax)
      lines = {text.substr(0, queue::kReplyTextBytesMax)};
  }
  return open;
}

}  // namespace

const UnprovenMail::Waiting* UnprovenMail::Find(const AttemptTask& task,
                                                const PathView& view) const {
  const auto found = waiting_.find({task.queue_id, task.unit});
  if (found == waiting_.end()) return nullptr;
  const Waiting& mail = found->second;
  return mail.attempts == task.attempts_before && mail.kind == view.kind && mail.hop == view.hop
             ? &mail
             : nullptr;
}

void UnprovenMail::Put(const AttemptTask& task, std::optional<Waiting> mail) {
  if (!mail && waiting_.empty()) return;
  if (const auto old = waiting_.extract({task.queue_id, task.unit}))
    recipients_ -= old.mapped().report.outcomes.size() + 1;
  if (!mail || recipients_ >= kRecipientsMax) return;
  recipients_ += mail->report.outcomes.size() + 1;
  mail->seen = clock_.Now();
  waiting_.emplace(Key{task.queue_id, task.unit}, *std::move(mail));
}

std::optional<absl::Time> UnprovenMail::RefusedSince(const AttemptTask& task,
                                                     const queue::rows::UnitRow& unit,
                                                     const PathView& view) const {
  if (const Waiting* const mail = Find(task, view)) {
    if (mail->is_suspected) return std::nullopt;
    // The earlier refusal was the path's fault, and that fault may be back.
    const auto recovery = recovered_.find(view.hop);
    if (recovery != recovered_.end() && recovery->second > mail->since) return std::nullopt;
    return mail->since;
  }
  const auto known = waiting_.find({task.queue_id, task.unit});
  if (known != waiting_.end() && known->second.attempts == task.attempts_before)
    return std::nullopt;  // Its route has changed.
  const RouteSettings& route = task.policy->RouteFor(task.destination, task.mailer.sender);
  const std::string& remote = unit.last_remote();
  if (route.kind == NextHopKind::kHost &&
      (!remote.contains(route.host) || !remote.ends_with(format(":{}", route.port))))
    return std::nullopt;
  for (const queue::rows::RecipientRow& row : unit.recipients()) {
    if (row.rule() != RuleName(OutcomeRule::kUnprovenPath) || row.final_after_us() == 0) continue;
    return std::min(absl::FromUnixMicros(row.final_after_us()) - kWaitMax, view.now);
  }
  return std::nullopt;
}

bool UnprovenMail::IsProven(const PathView& view, const PathSource& source,
                            absl::Time since) const {
  const absl::Time delivered = evidence_.Delivered(view, source).started;
  const Pause* const pause = view.LastPause();
  if (pause == nullptr || pause->until <= since) return delivered > since;
  // A quota may have had room for the trial alone, or for a few messages more.
  return delivered > pause->until && !evidence_.Suspicion(view);
}

absl::Time UnprovenMail::Deadline(const PathView& view, absl::Time since) const {
  if (const Pause* const pause = view.LastPause()) since = std::max(since, pause->until);
  return since + kWaitMax;
}

bool UnprovenMail::WasRefusedElsewhere(const AttemptTask& task, const PathView& view) const {
  const Waiting* mail = Find(task, view);
  if (mail != nullptr && !mail->report.HasOutcome(smtp::OutcomeClass::kPermanent)) mail = nullptr;
  if (mail != nullptr && (mail->is_confirmed || mail->source != view.source)) return true;
  return std::ranges::any_of(view.Witnesses(), [&](const std::string& address) {
    return (mail != nullptr && mail->address == address) || HasMovedFrom(task, address);
  });
}

absl::Duration UnprovenMail::NextLook(const PathView& view, absl::Time since) const {
  const absl::Duration waited = view.now - since;
  const absl::Duration wait =
      std::clamp(std::min(waited / 2, view.first_retry), kLookIntervalMin, kLookIntervalMax);
  if (waited < kDelayDsnAfter) return std::min(wait, kDelayDsnAfter - waited);
  const absl::Duration round = LookRound(waiting_.size());
  // At first, the delay DSN is about to be delivered.
  return std::min(std::max(wait, round), std::max(waited - kDelayDsnAfter, kLookIntervalMin));
}

void UnprovenMail::AddFacts(const AttemptTask& task, const queue::rows::UnitRow& unit,
                            AttemptFacts* facts) const {
  const AttemptReport& report = facts->report;
  const auto is_refused = [&task](const auto& one) { return NeedsEvidence(task, one); };
  if (std::ranges::none_of(report.outcomes, is_refused) || ShowsAcceptance(task, report)) return;
  const PathView view = evidence_.ViewOf(task);
  if (view.kind < HopKind::kMx) return;
  const bool is_smarthost = view.kind == HopKind::kSmarthost;
  const Pause* const pause = view.IsPaused() ? view.LastPause() : nullptr;
  const std::optional<SeriesSummary> suspicion = evidence_.Suspicion(view);
  const std::optional<absl::Time> before = RefusedSince(task, unit, view);
  UnprovenFacts unproven{.since = before.value_or(report.ended)};
  const bool is_proven = before && IsProven(view, view.source, *before);
  const bool is_overdue = view.now >= Deadline(view, unproven.since);
  // That rule has waited for the same evidence already.
  const bool has_waited = facts->wide && task.last_rule == RuleName(OutcomeRule::kSuspectedFault);
  // A new leader knows only the row.
  const bool follows_other_leader = before && Find(task, view) == nullptr && !view.path.pooled &&
                                    NodeId(unit.last_node_id()) != view.source.node;
  const bool is_second = follows_other_leader || WasRefusedElsewhere(task, view);
  facts->is_confirmed = is_second && before && !is_smarthost && pause == nullptr &&
                        !evidence_.IsRefusedEverywhere(view);
  // Nodes without addresses of their own are on one machine.
  const bool may_have_witness =
      !view.Others().empty() || (view.has_peers && !view.path.addresses.empty());
  const bool waits = !is_proven && !facts->is_confirmed &&
                     (suspicion || (is_smarthost && task.is_forwarded)
                          ? is_smarthost || !is_overdue
                          : !is_overdue && !has_waited && (is_smarthost || may_have_witness));
  unproven.moves = pause != nullptr && !pause->mail.stops_mail() &&
                   !report.HasOutcome(smtp::OutcomeClass::kInDoubt);
  bool is_any = false;
  for (size_t i = 0; i < report.outcomes.size(); ++i) {
    const smtp::RecipientOutcome& one = report.outcomes[i];
    if (!is_refused(one)) continue;
    bool& is_unproven = facts->recipients[i].is_unproven;
    if (IsConclusive(one)) {
      is_unproven = pause != nullptr ? pause->test->cause == one.answer.meaning.cause
                                     : waits && suspicion && suspicion->is_long;
      facts->recipients[i].is_contradicted =
          !is_second && !is_overdue &&
          one.answer.meaning.cause == smtp::ReplyCause::kNoSuchRecipient &&
          evidence_.IsDeliveredElsewhere(view, task.recipients[i].recipient.mailbox);
      is_unproven |= facts->recipients[i].is_contradicted;
    } else if (one.outcome == smtp::OutcomeClass::kPermanent) {
      // Before MAIL, the probes of other nodes are the evidence.
      is_unproven =
          pause != nullptr || (waits && (is_smarthost || one.phase >= smtp::Phase::kMail));
    } else {
      is_unproven = unproven.moves;
    }
    is_any |= is_unproven;
  }
  if (!is_any) return;
  if (is_overdue) unproven.since = report.ended;
  if (pause == nullptr) unproven.until = unproven.since + kWaitMax;
  if (recipients_ < kRecipientsMax) unproven.wait = NextLook(view, unproven.since);
  unproven.postpones_expiry = !is_smarthost && (pause == nullptr || unproven.moves);
  facts->unproven = unproven;
}

UnprovenMail::Waiting UnprovenMail::AfterFailedWitness(Waiting mail, const std::string& address,
                                                       const AttemptReport& report) {
  ++mail.attempts;
  const bool is_deferred = std::ranges::all_of(report.outcomes, [](const auto& one) {
    return one.answer.from_remote && one.answer.code < 500 && one.phase >= smtp::Phase::kMail;
  });
  mail.deferring = is_deferred ? address : "";
  if (!is_deferred) mail.failed.push_back(address);
  mail.is_repeated |= !is_deferred && HasSentContent(report);
  return mail;
}

void UnprovenMail::OnVerdict(const AttemptTask& task, const AttemptFacts& facts,
                             const AttemptVerdict& verdict) {
  const AttemptReport& report = facts.report;
  const bool is_suspected = IsSuspectedContent(report, verdict);
  if (!facts.unproven && !facts.is_confirmed && !is_suspected &&
      (task.attempts_before == 0 || !waiting_.contains({task.queue_id, task.unit})))
    return;
  const PathView view = evidence_.ViewOf(task);
  if (view.kind < HopKind::kMx) return Put(task, std::nullopt);
  const Waiting* const last = Find(task, view);
  const Waiting* const before = last != nullptr && !last->is_suspected ? last : nullptr;
  if (facts.is_confirmed && !task.is_forwarded && HasRule(verdict, OutcomeRule::kPermanent) &&
      !std::ranges::all_of(report.outcomes, IsConclusive))
    evidence_.OnConfirmed(view, task);
  const Pause* const pause = view.LastPause();
  if (before != nullptr && pause != nullptr && pause->until > before->since &&
      view.kind == HopKind::kSmarthost && report.HasOutcome(smtp::OutcomeClass::kDelivered))
    recovered_[view.hop] = std::min(view.now, pause->until);
  const bool waits = facts.unproven && (HasRule(verdict, OutcomeRule::kUnprovenPath) ||
                                        HasRule(verdict, OutcomeRule::kPaused));
  const bool stays_open = std::ranges::all_of(verdict.report.outcomes, [](const auto& one) {
    return one.outcome == smtp::OutcomeClass::kTemporary;
  });
  // A witness that has neither delivered nor confirmed the refusal leaves it as it was.
  if (!waits && !is_suspected && stays_open && before != nullptr && !report.is_replayed &&
      before->address != view.path.used && !IsOutdated(view, *before) &&
      (view.kind != HopKind::kSmarthost || before->is_contradicted))
    return Put(task, AfterFailedWitness(*before, view.path.used, report));
  // A repeat that has failed temporarily does not make the next refusal the first again.
  if (!waits && before != nullptr && !report.is_replayed && report.destination_failed) {
    Waiting mail = *before;
    ++mail.attempts;
    mail.is_released = true;
    return Put(task, std::move(mail));
  }
  if (!waits && !is_suspected) return Put(task, std::nullopt);
  const auto is_content = [](const auto& one) { return one.phase > smtp::Phase::kData; };
  const bool is_second = WasRefusedElsewhere(task, view);
  const bool was_sent =
      (last != nullptr &&
       (last->is_repeated || (last->has_sent_content && !IsOutdated(view, *last)))) ||
      is_second ||
      std::ranges::any_of(view.path.addresses, std::bind_front(HasMovedFrom, std::cref(task)));
  Put(task, Waiting{.kind = view.kind,
                    .hop = view.hop,
                    .source = view.source,
                    .address = view.path.used,
                    .attempts = task.attempts_before + 1,
                    .since = is_suspected ? report.ended : facts.unproven->since,
                    .has_sent_content = std::ranges::any_of(report.outcomes, is_content),
                    // Another recipient's rule wants the next attempt.
                    .is_released = verdict.moves || report.wait > absl::ZeroDuration() ||
                                   report.HasOutcome(smtp::OutcomeClass::kInDoubt),
                    .is_reported = before != nullptr && before->is_reported,
                    .is_suspected = is_suspected,
                    .is_contradicted =
                        std::ranges::any_of(facts.recipients, &RecipientFacts::is_contradicted),
                    .is_repeated = was_sent && HasSentContent(report),
                    .is_confirmed = is_second,
                    .report = OpenPartOf(report, verdict, is_suspected)});
}

bool UnprovenMail::IsOutdated(const PathView& view, const Waiting& mail) const {
  const absl::Time refused = mail.report.ended;
  if (mail.is_released || refused > view.now) return true;
  for (const Pause* pause : view.pauses) {
    if (pause->until <= refused) continue;
    // At a smarthost, other mail goes first, so that a second refusal can be final.
    const bool gives_way = view.kind == HopKind::kSmarthost && !mail.is_suspected &&
                           pause->test->passed &&
                           (view.now < pause->until + view.settle() || evidence_.Suspicion(view) ||
                            evidence_.Delivered(view, std::nullopt).started > pause->until);
    if (pause->mail.stops_mail() ? !gives_way
                                 : pause->mail.source == mail.address && !view.open.empty())
      return true;
  }
  std::vector<const Pause*> of_host;
  if (view.policy->pauses() != nullptr && !mail.report.hosts.empty())
    view.policy->pauses()->At(PausedKind::kNextHop, mail.report.hosts.front().address, &of_host);
  return std::ranges::any_of(of_host, [refused](const Pause* one) {
    return !one->mail.avoided_for.empty() && one->from > refused;
  });
}

UnprovenMail::Step UnprovenMail::AskWitness(const PathView& view, const Waiting& mail,
                                            AttemptTask& task) {
  PathView usable = view;
  for (const std::string& address : mail.failed) std::erase(usable.open, address);
  // Greylisting needs the same address again.
  const std::string other = std::ranges::contains(usable.open, mail.deferring)
                                ? mail.deferring
                                : evidence_.BestOther(usable);
  const bool is_overdue = view.now >= Deadline(view, mail.since);
  if (other.empty() || mail.is_repeated || (is_overdue && !mail.deferring.empty())) {
    const absl::Time quiet_since = std::max(mail.since, evidence_.LastTraffic(view));
    const bool is_quiet = view.now >= quiet_since + kWaitWithoutWitness;
    return is_overdue || (is_quiet && !evidence_.Suspicion(view)) ? Step::kReplay : Step::kWait;
  }
  // A delivery after the repair of the relay says nothing about this source.
  if (!is_overdue && !mail.has_met_fault && !task.is_forwarded && !evidence_.TakeTurn(view, task))
    return Step::kWaitForTurn;
  SendFrom(other, view, task);
  return Step::kAttempt;
}

UnprovenMail::Step UnprovenMail::StepAtReceiver(const PathView& view, Waiting& mail,
                                                AttemptTask& task) {
  const std::vector<smtp::RecipientOutcome>& heard = mail.report.outcomes;
  const bool is_doubted = mail.has_met_fault || evidence_.LastMove(view) > mail.report.ended;
  const bool is_overdue = view.now >= Deadline(view, mail.since);
  if (!is_doubted && IsProven(view, mail.source, mail.since)) return Step::kReplay;
  // Such mail waits only during a long series, which has its own witness.
  if (!is_doubted && std::ranges::all_of(heard, IsConclusive))
    return is_overdue || !evidence_.Suspicion(view) ? Step::kReplay : Step::kWait;
  if (!is_overdue && evidence_.IsRefusedEverywhere(view)) {
    mail.has_met_fault = view.kind == HopKind::kMx;
    return Step::kWait;
  }
  if (view.now < mail.since + view.settle() && !evidence_.IsMoving(view)) return Step::kWait;
  if (!mail.is_confirmed || (mail.has_met_fault && !mail.is_repeated))
    return AskWitness(view, mail, task);
  if (!task.is_forwarded) evidence_.OnConfirmed(view, task);
  return Step::kReplay;
}

UnprovenMail::Step UnprovenMail::StepOfSuspected(const PathView& view, const Waiting& mail,
                                                 absl::Time until, bool is_expired,
                                                 AttemptTask& task) {
  // The witness of a failed path has delivered such mail, so its words were misleading.
  if (evidence_.LastMove(view) > mail.report.ended && !mail.is_repeated && !view.Others().empty())
    return AskWitness(view, mail, task);
  if (view.now < until && !is_expired) return Step::kWait;
  const bool is_refuted = until == absl::InfinitePast();
  // An address that is accepted again is accepted for any message.
  if (is_refuted && std::ranges::any_of(mail.report.outcomes, IsAboutAddress))
    return Step::kAttempt;
  if (mail.is_repeated) return Step::kReplay;
  if (!is_refuted && view.kind != HopKind::kSmarthost)
    SendFrom(evidence_.BestOther(view), view, task);
  return Step::kAttempt;
}

UnprovenMail::Step UnprovenMail::StepAtSmarthost(const PathView& view, const Waiting& mail,
                                                 AttemptTask& task) const {
  const std::optional<SeriesSummary> suspicion = evidence_.Suspicion(view);
  const std::vector<smtp::RecipientOutcome>& heard = mail.report.outcomes;
  const bool was_wrong = evidence_.LastMove(view) > mail.report.ended;
  if (was_wrong || IsProven(view, mail.source, mail.since)) {
    SendFrom(mail.address, view, task);
    return Step::kAttempt;
  }
  if (!suspicion && !heard.empty() && std::ranges::all_of(heard, IsConclusive))
    return Step::kAttempt;
  const std::string other = evidence_.BestOther(view);
  const bool other_is_proven = !other.empty() && !suspicion &&
                               view.now >= mail.since + view.settle() &&
                               IsProven(view, view.SourceOf(other), mail.since);
  if (other_is_proven || view.now >= Deadline(view, mail.since)) {
    SendFrom(other, view, task);
    return Step::kAttempt;
  }
  // A retry without content costs the smarthost little, and finds its repair.
  const absl::Time refused = mail.report.ended;
  const bool owes_dsn = !mail.is_reported && view.now >= mail.since + kDelayDsnAfter;
  const bool is_due = view.now >= refused + std::max(view.first_retry, (refused - mail.since) / 2);
  return !mail.has_sent_content && is_due && !owes_dsn ? Step::kAttempt : Step::kWait;
}

std::optional<AttemptReport> UnprovenMail::Prepare(AttemptTask& task,
                                                   const queue::rows::UnitRow& unit,
                                                   bool is_expired, absl::Time suspected_until) {
  const bool may_move = unit.in_doubt_count() == 0;
  const std::string witness = may_move ? evidence_.TakeWitness(task) : "";
  const Key key{task.queue_id, task.unit};
  if (witness.empty() && task.last_rule != RuleName(OutcomeRule::kUnprovenPath) &&
      !waiting_.contains(key))
    return std::nullopt;
  PathView view = evidence_.ViewOf(task);
  const bool is_smarthost = view.kind == HopKind::kSmarthost;
  const bool is_suspected = task.last_rule == RuleName(OutcomeRule::kSuspectedFault);
  if (!witness.empty() || (is_smarthost && is_expired && !is_suspected)) {
    SendFrom(witness, view, task);
    return std::nullopt;
  }
  if (is_smarthost && Find(task, view) == nullptr && view.now > released_ + kLookIntervalMax) {
    if (const std::optional<absl::Time> since = RefusedSince(task, unit, view)) {
      Waiting mail{view.kind, view.hop, view.source, view.path.own, task.attempts_before, *since};
      mail.report.ended = *since;
      Put(task, std::move(mail));
    }
  }
  if (Find(task, view) == nullptr) return std::nullopt;
  Waiting& mail = waiting_.at(key);
  mail.seen = view.now;
  view.source = mail.source;
  view.path.used = mail.address;
  if (!may_move) std::erase_if(view.open, [&](const auto& one) { return one != mail.address; });
  if (IsOutdated(view, mail)) return std::nullopt;
  const Step step = mail.is_suspected
                        ? StepOfSuspected(view, mail, suspected_until, is_expired, task)
                    : mail.is_contradicted ? AskWitness(view, mail, task)
                    : is_smarthost         ? StepAtSmarthost(view, mail, task)
                                           : StepAtReceiver(view, mail, task);
  if (step == Step::kWait || step == Step::kWaitForTurn) {
    const absl::Duration turn = std::max(LookRound(waiting_.size()), kLookIntervalMin);
    task.postponed_until = view.now + (step == Step::kWait ? NextLook(view, mail.since) : turn);
    return StoppedReport(task, view.now, view.now);
  }
  // A recipient may have been suppressed meanwhile.
  if (step == Step::kAttempt || mail.report.outcomes.size() != task.recipients.size())
    return std::nullopt;
  AttemptReport replay = mail.report;
  replay.started = replay.ended = view.now;
  replay.is_replayed = true;
  return replay;
}

bool UnprovenMail::TakeDelayDsn(AttemptTask& task) {
  const auto found = waiting_.find({task.queue_id, task.unit});
  if (found == waiting_.end()) return false;
  Waiting& mail = found->second;
  const absl::Time now = mail.seen = clock_.Now();
  if (mail.kind != HopKind::kSmarthost || mail.is_suspected || now < mail.since + kDelayDsnAfter)
    return false;
  if (!std::exchange(mail.is_reported, true) && !task.postponed_until) task.postponed_until = now;
  return task.postponed_until.has_value();
}

void UnprovenMail::Release(const queue::UnitKey& key) {
  released_ = clock_.Now();
  const auto found = waiting_.find({key.queue_id.ToString(), key.unit});
  if (found != waiting_.end()) found->second.is_released = true;
}

void UnprovenMail::Tick() {
  std::erase_if(waiting_, [this, now = clock_.Now()](const auto& one) {
    if (absl::AbsDuration(now - one.second.seen) < kWaitMax) return false;
    recipients_ -= one.second.report.outcomes.size() + 1;
    return true;
  });
}

}  // namespace holdfast::node
