#include "node/outbound/outcomes/pause_trials.h"

#include <algorithm>
#include <vector>

#include "node/outbound/delivery/failure_classes.h"
#include "node/outbound/delivery/reply_rules.h"
#include "node/outbound/limits/pause_lookup.h"
#include "node/outbound/limits/route_selector.h"
#include "node/outbound/outcomes/pause_evidence.h"
#include "node/outbound/pools/source.h"

namespace holdfast::node {
namespace {

// A node delays its claim by this for each rank of its best message.
constexpr absl::Duration kClaimDelayPerRank = absl::Milliseconds(100);
// How long the losers wait for this node's copy of the record to show the claim.
constexpr absl::Duration kClaimVisibleWithin = absl::Seconds(1);
constexpr absl::Duration kUpkeepInterval = absl::Seconds(1);
constexpr absl::Duration kLargeTrialWait = absl::Minutes(5);
constexpr absl::Duration kDeferredTrialWaitMax = absl::Minutes(15);
constexpr size_t kUpkeepChangesMax = 10;

bool IsTrialDue(const Pause* pause, absl::Time now) {
  return pause != nullptr && pause->is_tested() && pause->Holds(now) && pause->Opens() <= now;
}

// Any message will do for a trial that is overdue.
bool IsLargeEnough(const AttemptTask& task, const Pause& pause, absl::Time now) {
  return task.transaction.content_bytes >= pause.test->trial_bytes_min ||
         now > pause.Opens() + kLargeTrialWait;
}

// Lower is better: another mailbox, domain and sender than before, and few attempts.
uint32_t TrialRank(const AttemptTask& task, const PauseTest& test) {
  uint32_t rank = task.attempts_before == 0 ? 0 : 3 + std::min(task.attempts_before, 7U);
  if (test.last_trial == task.recipients.front().recipient.mailbox) rank += 8;
  if (test.last_trial.ends_with(task.destination)) rank += 3;
  if (!test.route.empty() && SenderDomainOf(test.sender) == SenderDomainOf(task.mailer.sender))
    rank += 2;
  return rank;
}

// For an additional trial.
Pause WithTrialAt(Pause pause, absl::Time time) {
  pause.test->next_trial = std::min(pause.test->next_trial, time);
  pause.test->next_repeat = std::min(pause.test->next_repeat, time);
  return pause;
}

bool IsInconclusive(const AttemptReport& report, const Pause& pause) {
  // StallMonitor cancels a trial that stalls.
  if (pause.is_path_fault() && report.not_sent) return !report.begun || report.waits_for_next_hop;
  const auto is_narrow = [cause = pause.test->cause](const smtp::RecipientOutcome& one) {
    const smtp::ReplyMeaning& meaning = one.answer.meaning;
    return one.phase >= smtp::Phase::kMail && meaning.cause != cause &&
           meaning.scope <= smtp::ReplyScope::kSender &&
           (one.answer.from_remote || one.outcome == smtp::OutcomeClass::kPermanent);
  };
  return report.not_sent || std::all_of(report.outcomes.begin(), report.outcomes.end(), is_narrow);
}

// The mail stays queued, clearly for another cause than the pause: its mailbox or source address.
bool HasOtherCause(const AttemptReport& report, const Pause& pause) {
  return std::ranges::all_of(report.outcomes, [&pause](const smtp::RecipientOutcome& one) {
    const smtp::ReplyMeaning& meaning = one.answer.meaning;
    return meaning.certain && meaning.cause != pause.test->cause &&
           ((meaning.scope == smtp::ReplyScope::kMailbox &&
             one.outcome == smtp::OutcomeClass::kTemporary) ||
            meaning.scope == smtp::ReplyScope::kSourceAddress);
  });
}

// An MX host still defers our address, after the first trials have had time to narrow the pause.
bool KeepsDeferring(const AttemptTask& task, const AttemptReport& report, const Pause& pause) {
  const auto defers = [&pause](const smtp::RecipientOutcome& one) {
    return one.answer.code / 100 == 4 && IsAboutAddress(one) &&
           one.answer.meaning.cause == pause.test->cause &&
           one.answer.meaning.scope != smtp::ReplyScope::kDomain;
  };
  return !report.not_sent && report.ended >= pause.from + pause.test->interval &&
         std::ranges::all_of(report.outcomes, defers) &&
         NeedsRareProbes(*task.policy, task.destination, task.mailer.sender);
}

}  // namespace

void PauseTrials::Await(const std::shared_ptr<AttemptTask>& task, std::function<void()> go) {
  const std::shared_ptr<const PolicySnapshot> policy = env_.policy.Current();
  const absl::Time now = env_.clock.Now();
  if (policy->pauses() == nullptr || !policy->pauses()->HoldsTested(now - kRampTime)) return go();
  const Pause* const stopping = PauseOf(*policy, next_hops_, task->destination, &task->mailer, now);
  if (IsTrialDue(stopping, now)) return Compete(*stopping, {task, std::move(go)});
  if (stopping != nullptr) return go();
  const MailPath path = path_of_(*task);
  const std::vector<const Pause*> pauses = PausesOnPath(*policy, path, task->mailer);
  // Mail that other addresses could not deliver says little about this one.
  const bool may_test_address =
      task->source &&
      ((!task->source->history.settled() && task->source->history.unanswered_node() == 0) ||
       OpenAddresses(path, pauses, now).empty());
  for (const Pause* pause : pauses) {
    const bool is_usable =
        std::count(path.addresses.begin(), path.addresses.end(), pause->mail.source) > 0;
    if (!is_usable && !pause->mail.stops_mail()) continue;
    const std::string name = pause->mail.RecordName();
    // Other mail need not wait for the trial of an address.
    if (is_usable && may_test_address && IsTrialDue(pause, now) && !contests_.contains(name) &&
        (IsLargeEnough(*task, *pause, now) || OpenAddresses(path, pauses, now).empty())) {
      return Compete(*pause, {task, std::move(go)});
    }
    if (pause->is_path_fault()) continue;  // The receiver has had the full load all along.
    if (!pause->test->passed || absl::AbsDuration(now - pause->until) >= kRampTime) continue;
    const auto [ramp, is_new] = ramps_.try_emplace(name);
    if (is_new) ramp->second.until = env_.clock.SinceBoot() + (pause->until + kRampTime - now);
    task->slot.behind = true;  // A later grant of its slot may start first.
    ramp->second.waiters.push_back({task, std::move(go)});
    return AdvanceRamps();
  }
  go();
}

bool PauseTrials::Postpone(const Pause& pause, uint32_t differences, AttemptTask& task) {
  const PauseTest& test = *pause.test;
  const absl::Time now = env_.clock.Now();
  const uint32_t likeness = kDifferencesMax - differences + (task.mailer.subqueue.bulk ? 1 : 0);
  const absl::Time turn = differences == 0 ? std::min(TurnOf(task, test), now + test.interval)
                                           : pause.Opens() + test.interval / 60 * likeness;
  const std::string budget = pause.mail.RecordName() + (differences == 0 ? "" : " similar");
  if (now >= turn || env_.clock.SinceBoot() <= hastened_ + kRepeatAfter ||
      postponed_[budget]++ >= kPostponementsMax)
    return false;
  task.postponed_until = turn;
  return true;
}

void PauseTrials::Compete(const Pause& pause, Waiter waiter) {
  const PauseTest& test = *pause.test;
  const uint32_t differences =
      pause.mail.stops_mail() ? DifferencesFromEvidence(*waiter.task, test) : kDifferencesMax;
  if (pause.mail.stops_mail() && Postpone(pause, differences, *waiter.task)) return waiter.go();
  Contest& contest = contests_[pause.mail.RecordName()];
  if (contest.waiters.empty()) contest = {pause.mail, {}, env_.clock.SinceBoot()};
  waiter.task->slot.behind = true;
  // A claim names its message, which must stay the first.
  const uint32_t rank = contest.claim == Contest::Claim::kNone
                            ? TrialRank(*waiter.task, test) + 3 * (kDifferencesMax - differences)
                            : UINT32_MAX;
  contest.waiters.emplace(rank, std::move(waiter));
}

bool PauseTrials::Advance(const Pause* pause, Contest& contest) {
  using Claim = Contest::Claim;
  if (contest.claim == Claim::kProposed) return false;
  const absl::Time now = env_.clock.Now();
  if (!IsTrialDue(pause, now)) return true;
  const absl::Duration waited = env_.clock.SinceBoot() - contest.since;
  if (contest.claim != Claim::kNone) return waited >= kClaimVisibleWithin;
  const auto& [rank, best] = *contest.waiters.begin();
  if (waited < kClaimDelayPerRank * rank) return false;
  Pause claimed = *pause;
  claimed.until = std::max(claimed.until, now + kAutoPauseDuration);
  // Without evidence the intervals double, however many additional trials there are.
  claimed.test->next_trial =
      now + std::min(pause->test->interval + absl::AbsDuration(now - pause->from), kIntervalMax);
  claimed.test->last_trial = best.task->recipients.front().recipient.mailbox;
  if (pause->mail.stops_mail()) {
    PauseTest& test = *claimed.test;
    if (test.quick_trials > 0) --test.quick_trials;
    const bool is_soon = test.quick_trials > 0 || (DifferencesFromEvidence(*best.task, test) == 0 &&
                                                   now >= test.next_repeat);
    test.next_repeat = now + 2 * test.interval;
    test.next_trial = now + (is_soon ? std::min(test.interval, kRepeatAfter) : test.interval);
  }
  // The contest is not erased while its claim is proposed.
  const bool proposed = pause_store_.Update(claimed, [this, &contest](bool written) {
    contest.claim = written ? Claim::kWon : Claim::kLost;
    contest.since = env_.clock.SinceBoot();
  });
  if (proposed) contest.claim = Claim::kProposed;
  return false;
}

void PauseTrials::Finish(Contest contest) {
  if (contest.claim == Contest::Claim::kWon) {
    const AttemptTask& task = *contest.waiters.begin()->second.task;
    trials_[task.attempt_id] = contest.mail;
    if (task.source) task.source->trial = contest.mail.source;
  }
  for (const auto& [rank, waiter] : contest.waiters) waiter.go();
}

void PauseTrials::AdvanceRamps() {
  std::vector<Waiter> ready;
  for (auto one = ramps_.begin(); one != ramps_.end();) {
    Ramp& ramp = one->second;
    const bool is_over = env_.clock.SinceBoot() >= ramp.until;
    while (!ramp.waiters.empty() && (is_over || ramp.running.size() < ramp.window)) {
      ramp.running.insert(ramp.waiters.front().task->attempt_id);
      ready.push_back(std::move(ramp.waiters.front()));
      ramp.waiters.pop_front();
    }
    one = is_over ? ramps_.erase(one) : std::next(one);
  }
  for (const Waiter& waiter : ready) waiter.go();
}

void PauseTrials::OnDone(const AttemptTask& task, const AttemptReport& report) {
  const bool delivered = report.HasOutcome(smtp::OutcomeClass::kDelivered);
  for (auto& [name, ramp] : ramps_) {
    if (ramp.running.erase(task.attempt_id) > 0 && delivered) ++ramp.window;
  }
  if (delivered) AdvanceRamps();
  const auto trial = trials_.extract(task.attempt_id);
  const std::shared_ptr<const PolicySnapshot> policy = env_.policy.Current();
  const absl::Time now = env_.clock.Now();
  if (policy->pauses() == nullptr || !policy->pauses()->HoldsTested(now)) return;
  const Pause* tested = trial ? policy->pauses()->Find(trial.mapped()) : nullptr;
  if (tested != nullptr && (!tested->is_tested() || !tested->Holds(now))) tested = nullptr;
  // The message went to its route's first next hop instead, so the fallback's trial is still due.
  if (tested != nullptr && task.tests_first_hop)
    pause_store_.Update(WithTrialAt(*std::exchange(tested, nullptr), now));
  const bool is_accepted = ShowsAcceptance(task, report);
  if (tested != nullptr && !is_accepted) {
    Pause next = *tested;
    const bool is_refused = !delivered && !report.not_sent && next.mail.stops_mail();
    // Only once for each mailbox, which is then within the evidence.
    const bool is_wasted =
        is_refused && DifferencesFromEvidence(task, *next.test) > 0 && HasOtherCause(report, next);
    if (is_refused && !is_wasted) AddToEvidence(RefusedMailOf(task), &*next.test);
    if (is_wasted) {
      AddMailboxToEvidence(RefusedMailOf(task), &*next.test);
      next.test->next_trial = std::min(next.test->next_trial, now + kRepeatAfter);
      pause_store_.Update(next);
    } else if (KeepsDeferring(task, report, next)) {
      next.test->next_trial = now + std::min(2 * (now - next.from), kDeferredTrialWaitMax);
      pause_store_.Update(next);
    } else if (delivered || IsInconclusive(report, next)) {
      // An unclear reply may be the same fault in other words.
      const bool is_clear =
          delivered || report.not_sent || report.outcomes.empty() ||
          (report.HasOutcome(smtp::OutcomeClass::kPermanent) &&
           report.outcomes.front().answer.meaning.certain && !WasRefusedOnPath(task));
      pause_store_.Update(WithTrialAt(next, now + (is_clear ? kRepeatAfter : next.test->interval)));
    } else if (is_refused) {
      pause_store_.Update(next);
    }
  }
  if (!delivered) return;
  const MailPath path = path_of_(task);
  if (is_accepted && tested != nullptr &&
      (tested->mail.stops_mail() || tested->mail.source == path.used)) {
    Pass(*tested, task);
  }
  for (const Pause* pause : PausesOnPath(*policy, path, task.mailer)) {
    if (!pause->Holds(now) || report.started <= pause->from) continue;
    const bool is_refuted =
        pause->mail.is_fault
            ? pause->test->destination == task.destination &&
                  SenderDomainOf(pause->test->sender) == SenderDomainOf(task.mailer.sender)
            : is_accepted && pause->is_tested() && IsLargeEnough(task, *pause, now) &&
                  (pause->mail.stops_mail() || pause->mail.source == path.used);
    if (is_refuted) Pass(*pause, task);
  }
  WritePassed(*policy->pauses());
}

void PauseTrials::Hasten(const std::string& destination) {
  const std::shared_ptr<const PolicySnapshot> policy = env_.policy.Current();
  const absl::Time now = env_.clock.Now();
  if (policy->pauses() == nullptr || !policy->pauses()->HoldsTested(now)) return;
  hastened_ = env_.clock.SinceBoot();
  AttemptTask any;
  any.policy = policy;
  any.destination = destination;
  std::vector<const Pause*> pauses;
  policy->pauses()->At(PausedKind::kDestination, destination, &pauses);
  policy->pauses()->At(PausedKind::kDestination, "*", &pauses);
  policy->pauses()->At(PausedKind::kNextHop, path_of_(any).hop, &pauses);
  policy->pauses()->At(PausedKind::kNextHop, "*", &pauses);
  for (const Pause* pause : pauses) {
    if (pause->is_tested() && pause->Opens() > now) pause_store_.Update(WithTrialAt(*pause, now));
  }
}

void PauseTrials::Pass(const Pause& pause, const AttemptTask& task) {
  Pause& passed = passed_[pause.mail.RecordName()] = pause;
  passed.test->passed = true;
  if (pause.mail.stops_mail()) NarrowEvidence(task, &*passed.test);
  passed.test->passed_sender = SenderDomainOf(task.mailer.sender);
}

void PauseTrials::WritePassed(const Pauses& pauses) {
  for (auto one = passed_.begin(); one != passed_.end();) {
    Pause& passed = one->second;
    const Pause* const current = pauses.Find(passed.mail);
    if (current == nullptr || current->from != passed.from || !current->Holds(env_.clock.Now())) {
      one = passed_.erase(one);
      continue;
    }
    passed.version = current->version;
    pause_store_.End(passed, "a message was delivered");
    ++one;
  }
}

void PauseTrials::Tick() {
  if (env_.clock.SinceBoot() >= next_count_) {
    next_count_ = env_.clock.SinceBoot() + absl::Minutes(1);
    postponed_.clear();
  }
  AdvanceRamps();
  const std::shared_ptr<const PolicySnapshot> policy = env_.policy.Current();
  const Pauses* const pauses = policy->pauses().get();
  std::vector<Contest> over;
  for (auto one = contests_.begin(); one != contests_.end();) {
    if (Advance(pauses == nullptr ? nullptr : pauses->Find(one->second.mail), one->second)) {
      over.push_back(std::move(contests_.extract(one++).mapped()));
    } else {
      ++one;
    }
  }
  for (Contest& contest : over) Finish(std::move(contest));
  if (pauses == nullptr || env_.clock.SinceBoot() < next_upkeep_) return;
  next_upkeep_ = env_.clock.SinceBoot() + kUpkeepInterval;
  WritePassed(*pauses);
  if (env_.policy.known() && env_.groups.LeaderOf(kControlGroup).here) Tidy(*policy);
}

void PauseTrials::Tidy(const PolicySnapshot& policy) {
  const absl::Time now = env_.clock.Now();
  size_t changes = 0;
  for (const Pause& pause : policy.pauses()->records()) {
    if (!pause.test || pause.test->route.empty() || changes >= kUpkeepChangesMax) continue;
    const PauseTest& test = *pause.test;
    if (!pause.Holds(now)) continue;
    // An MX host's other domains stay paused when this one takes its fallback.
    const RouteSettings& first = policy.FirstRouteFor(test.destination, test.sender);
    const bool is_of_mx_host = first.kind == NextHopKind::kMx &&
                               pause.mail.kind == PausedKind::kNextHop && !pause.mail.is_fault &&
                               test.route == BackoffKey(first, test.destination);
    if (!is_of_mx_host && test.route != BackoffKey(policy.RouteFor(test.destination, test.sender),
                                                   test.destination)) {
      changes += pause_store_.End(pause, "the route has changed");
    } else if (!policy.settings().pause_when_refused && !pause.mail.is_fault) {
      changes += pause_store_.End(pause, "the policy has turned automatic pauses off");
    }
  }
}

}  // namespace holdfast::node
