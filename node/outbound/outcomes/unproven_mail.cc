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

void SendFrom(const std::string& address, const PathView& view, AttemptTask& task) {
  if (std::ranges::count(view.open, address) == 0) return;
  if (task.source == nullptr && address == view.path.own) return;
  if (task.source == nullptr) task.source = std::make_shared<Source>();
  task.source->trial = address;
}

// What a replay needs, for the recipients that stay open.
AttemptReport OpenPartOf(const AttemptReport& heard, const AttemptVerdict& verdict) {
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
    const bool is_unproven = verdict.recipients[i].rule == OutcomeRule::kUnprovenPath;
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
  if (route.kind == NextHopKind::kHost && (remote.find(route.host) == std::string::npos ||
                                           !remote.ends_with(format(":{}", route.port))))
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
  if (view.kind == HopKind::kSmarthost || evidence_.Suspicion(view)) return since + kWaitMax;
  return std::min(since + kWaitMax, std::max(since, evidence_.LastTraffic(view)) + kQuietWait);
}

absl::Duration UnprovenMail::NextLook(const PathView& view, absl::Time since) const {
  const absl::Duration waited = view.now - since;
  const absl::Duration wait =
      std::clamp(std::min(waited / 2, view.first_retry), kLookIntervalMin, kLookIntervalMax);
  if (waited < kDelayDsnAfter) return std::min(wait, kDelayDsnAfter - waited);
  const absl::Duration round = absl::Seconds(waiting_.size()) / kLooksPerSecond;
  // At first, the delay DSN is about to be delivered.
  return std::min(std::max(wait, round), std::max(waited - kDelayDsnAfter, kLookIntervalMin));
}

void UnprovenMail::AddFacts(const AttemptTask& task, const queue::rows::UnitRow& unit,
                            AttemptFacts* facts) const {
  const AttemptReport& report = facts->report;
  const auto is_refused = [](const auto& one) {
    return one.answer.from_remote && one.answer.code >= 400 && !one.answer.meaning.rule;
  };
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
  const bool waits = !is_proven && (suspicion ? is_smarthost || !is_overdue
                                              : !is_overdue && !has_waited &&
                                                    (is_smarthost || !view.Others().empty()));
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

void UnprovenMail::OnVerdict(const AttemptTask& task, const AttemptFacts& facts,
                             const AttemptVerdict& verdict) {
  if (!facts.unproven &&
      (task.attempts_before == 0 || !waiting_.contains({task.queue_id, task.unit})))
    return;
  const AttemptReport& report = facts.report;
  const PathView view = evidence_.ViewOf(task);
  const Waiting* const before = Find(task, view);
  const Pause* const pause = view.LastPause();
  if (before != nullptr && pause != nullptr && pause->until > before->since &&
      view.kind == HopKind::kSmarthost && report.HasOutcome(smtp::OutcomeClass::kDelivered))
    recovered_[view.hop] = std::min(view.now, pause->until);
  const bool waits = std::ranges::any_of(verdict.recipients, [](const RecipientRuling& one) {
    return one.rule == OutcomeRule::kUnprovenPath || one.rule == OutcomeRule::kPaused;
  });
  // A repeat that has failed temporarily does not make the next refusal the first again.
  if (!waits && before != nullptr && !report.is_replayed && report.destination_failed) {
    Waiting mail = *before;
    ++mail.attempts;
    mail.is_released = true;
    return Put(task, std::move(mail));
  }
  if (!facts.unproven || !waits) return Put(task, std::nullopt);
  const auto is_content = [](const auto& one) { return one.phase > smtp::Phase::kData; };
  Put(task, Waiting{.kind = view.kind,
                    .hop = view.hop,
                    .source = view.source,
                    .address = view.path.used,
                    .attempts = task.attempts_before + 1,
                    .since = facts.unproven->since,
                    .has_sent_content = std::ranges::any_of(report.outcomes, is_content),
                    // Another recipient's rule wants the next attempt.
                    .is_released = verdict.moves || report.wait > absl::ZeroDuration() ||
                                   report.HasOutcome(smtp::OutcomeClass::kInDoubt),
                    .is_reported = before != nullptr && before->is_reported,
                    .report = OpenPartOf(report, verdict)});
}

bool UnprovenMail::IsOutdated(const PathView& view, const Waiting& mail) const {
  const absl::Time refused = mail.report.ended;
  if (mail.is_released || refused > view.now) return true;
  for (const Pause* pause : view.pauses) {
    if (pause->until <= refused) continue;
    // At a smarthost, other mail goes first, so that a second refusal can be final.
    const bool gives_way = view.kind == HopKind::kSmarthost && pause->test->passed &&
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

UnprovenMail::Step UnprovenMail::NextStep(const PathView& view, const Waiting& mail,
                                          AttemptTask& task) const {
  if (IsOutdated(view, mail)) return Step::kAttempt;
  const std::optional<SeriesSummary> suspicion = evidence_.Suspicion(view);
  const bool is_smarthost = view.kind == HopKind::kSmarthost;
  const std::vector<smtp::RecipientOutcome>& heard = mail.report.outcomes;
  const bool was_wrong = evidence_.LastMove(view) > mail.report.ended;
  if (was_wrong || IsProven(view, mail.source, mail.since)) {
    if (!was_wrong && !is_smarthost) return Step::kReplay;
    SendFrom(mail.address, view, task);
    return Step::kAttempt;
  }
  if (!suspicion && !heard.empty() && std::ranges::all_of(heard, IsConclusive))
    return is_smarthost ? Step::kAttempt : Step::kReplay;
  const std::string other = evidence_.BestOther(view);
  const bool other_is_proven = view.kind != HopKind::kMx && !other.empty() && !suspicion &&
                               view.now >= mail.since + view.settle() &&
                               IsProven(view, view.SourceOf(other), mail.since);
  const bool is_overdue = view.now >= Deadline(view, mail.since);
  if (!other_is_proven && !is_smarthost) return is_overdue ? Step::kReplay : Step::kWait;
  if (other_is_proven || is_overdue) {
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
                                                   bool is_expired) {
  const std::string witness = evidence_.TakeWitness(task);
  const Key key{task.queue_id, task.unit};
  if (witness.empty() && task.last_rule != RuleName(OutcomeRule::kUnprovenPath) &&
      !waiting_.contains(key))
    return std::nullopt;
  PathView view = evidence_.ViewOf(task);
  const bool is_smarthost = view.kind == HopKind::kSmarthost;
  if (!witness.empty() || (is_smarthost && is_expired)) {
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
  const Step step = NextStep(view, mail, task);
  if (step == Step::kWait) {
    task.postponed_until = view.now + NextLook(view, mail.since);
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
  if (mail.kind != HopKind::kSmarthost || now < mail.since + kDelayDsnAfter) return false;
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
