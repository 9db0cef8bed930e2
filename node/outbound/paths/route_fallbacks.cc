#include "node/outbound/paths/route_fallbacks.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "base/text.h"
#include "node/inbound/streams/provider_fields.h"
#include "node/outbound/delivery/attempt_finding.h"
#include "node/outbound/delivery/failure_classes.h"
#include "node/outbound/limits/destination_limits.h"
#include "node/outbound/outcomes/mail_path.h"
#include "node/outbound/outcomes/outcome_rules.h"
#include "node/replication/groups/groups.h"
#include "node/security/outbound_auth/login_name.h"

namespace holdfast::node {
namespace {

constexpr size_t kDestinationFallbacksMax = 200;
// Most such destinations get no further mail, and need no further probes.
constexpr absl::Duration kDestinationFallbackTime = absl::Hours(1);
// With the ten seconds of suspicion, a host's second address can follow a connect timeout.
constexpr absl::Duration kFirstHopSilenceMax = absl::Seconds(25);
// What other nodes get to take the mail over, if only this one has the failure.
constexpr absl::Duration kOwnFaultDelay = absl::Seconds(25);
constexpr int kSuspicionsPerInterval = 6;
constexpr size_t kFallbackReplyBytesMax = 300;
constexpr size_t kFallbackDeferredMax = 10'000;
constexpr size_t kFallbackRetriesPerCommand = 200;

const RouteSettings& RouteOfTask(const AttemptTask& task) {
  return task.policy->RouteFor(task.destination, task.mailer.sender);
}

}  // namespace

void RouteFallbacks::RetryDeferred(const std::string& record_name, size_t count_max) {
  std::map<GroupId, std::set<std::string>> batches;
  std::erase_if(deferred_, [&](const Deferred& one) {
    if (one.record_name != record_name || count_max == 0) return false;
    --count_max;
    std::set<std::string>& batch = batches[one.group];
    batch.insert(one.queue_id);
    if (batch.size() == kFallbackRetriesPerCommand)
      parts_.retry(one.group, std::exchange(batch, {}));
    return true;
  });
  for (const auto& [group, batch] : batches) parts_.retry(group, batch);
}

bool RouteFallbacks::IsPaused(const PolicySnapshot& policy, const RouteSettings& fallback) const {
  const Pauses* const pauses = policy.pauses().get();
  if (pauses == nullptr) return false;
  const absl::Time now = parts_.clock.Now();
  const Pause* pause =
      pauses->Find({PausedKind::kNextHop, HostPortName(fallback.host, fallback.port)});
  if (pause == nullptr || !pause->Holds(now))
    pause = pauses->HoldingAt(PausedKind::kNextHop, fallback.host, now, fallback.port);
  return pause != nullptr && pause->actor != kPausedByNode;
}

bool RouteFallbacks::ClaimTrial(Pause record, std::function<void(bool)> done) {
  const absl::Time now = parts_.clock.Now();
  // This node's copy of the record may not show its last claim yet.
  if (now < record.test->next_trial || parts_.clock.SinceBoot() < next_claim_) return false;
  next_claim_ = parts_.clock.SinceBoot() + kTickInterval;
  record.test->next_trial = now + record.test->interval;
  return pause_store_.Update(record, std::move(done));
}

absl::Status RouteFallbacks::Prepare(AttemptTask& task) {
  const std::shared_ptr<const PolicySnapshot> policy = task.policy;
  if (policy->fallbacks_in_use() == 0) return absl::OkStatus();
  const RouteSettings& first = policy->FirstRouteFor(task.destination, task.mailer.sender);
  const Pause* const record = policy->FallbackRecord(first, task.destination);
  if (record == nullptr) return absl::OkStatus();
  // The provider may refuse the null sender at any time.
  if (record->test->trial_bytes_min > 0 && (!task.mailer.sender.empty() || first.sender == "<>") &&
      ClaimTrial(*record, nullptr)) {
    task.policy = policy->WithoutPauses();
    task.tests_first_hop = true;
    // Its permit and its slot's connection are those of the fallback.
    task.slot.next_hop.clear();
    task.slot.enter = [this](const NextHopSite&, std::function<void(NextHopAnswer)> done) {
      parts_.apply.Post([done = std::move(done)] { done({}); });
    };
    task.slot.warm = false;
    return absl::OkStatus();
  }
  const bool is_in_doubt = task.last_rule == RuleName(OutcomeRule::kInDoubtAtFirstHop);
  if (!is_in_doubt && MissedProvider(*first.fallback, task.providers).empty())
    return absl::OkStatus();
  deferred_.push_back({record->mail.RecordName(), task.group, task.queue_id});
  if (deferred_.size() > kFallbackDeferredMax) deferred_.pop_front();
  return MakeStatus(absl::StatusCode::kUnavailable, "not sent to the fallback, because {}",
                    is_in_doubt ? format("{} may have the message already", record->mail.place)
                                : format("only {} can carry out its control fields",
                                         fmt::join(task.providers, " and ")));
}

std::optional<absl::Duration> RouteFallbacks::Suspect(const AttemptTask& task,
                                                      const RouteSettings& route,
                                                      const std::string& why, bool needs_message) {
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  const absl::Time now = parts_.clock.Now();
  const PausedMail scope = FallbackScope(route, task.destination);
  const bool is_full = route.kind == NextHopKind::kMx &&
                       !suspicions_.contains(scope.RecordName()) &&
                       suspicions_.size() + in_force_.size() >= kDestinationFallbacksMax;
  if (is_full || IsPaused(*policy, *route.fallback) ||
      PauseStore::IsFull(policy->pauses().get(), now))
    return std::nullopt;
  const PauseTest test{
      .interval = std::min(PauseTest().interval, LimitsOf(*policy, task.destination).backoff.first),
      .destination = task.destination,
      .sender = task.mailer.sender,
      .trial_bytes_min = needs_message ? 1U : 0U};
  const std::string reason = format("its mail goes to the fallback {}. Cause: {}",
                                    HostPortName(route.fallback->host, route.fallback->port),
                                    smtp::Printable(why, kFallbackReplyBytesMax));
  suspicions_.try_emplace(
      scope.RecordName(),
      Suspicion{scope, test, reason, ConnectFaultMonitor::NextHopName(task), now});
  return test.interval / kSuspicionsPerInterval + 4 * kTickInterval;
}

void RouteFallbacks::Observe(const AttemptTask& task, AttemptFacts* facts) {
  const AttemptReport& report = facts->report;
  facts->is_in_doubt_at_first_hop = task.last_rule == RuleName(OutcomeRule::kInDoubtAtFirstHop);
  const RouteSettings& route = RouteOfTask(task);
  if ((route.fallback == nullptr && !route.is_fallback) || report.hosts.empty()) return;
  const bool has_switched =
      parts_.policy.Current()->FallbackRecord(route, task.destination) != nullptr;
  const bool has_delivered = ShowsAcceptance(task, report);
  const smtp::RecipientOutcome* failure = nullptr;
  bool may_be_of_hop = false;
  for (size_t i = 0; i < report.outcomes.size(); ++i) {
    const smtp::RecipientOutcome& one = report.outcomes[i];
    const bool is_refused = !has_delivered && one.answer.from_remote && one.answer.code >= 400 &&
                            !one.answer.meaning.IsCertainly(smtp::ReplyCause::kNoSuchRecipient);
    may_be_of_hop |= is_refused;
    // A next hop that has failed ends no mail, whatever its words.
    if (!IsHopFailure(one, route) && !(has_switched && is_refused)) continue;
    facts->recipients[i].calls_for_fallback = !route.is_fallback;
    if (failure == nullptr) failure = &one;
  }
  const PausedMail scope = FallbackScope(
      task.policy->FirstRouteFor(task.destination, task.mailer.sender), task.destination);
  const std::string name = scope.RecordName();
  if (failure != nullptr || may_be_of_hop) deferred_.push_back({name, task.group, task.queue_id});
  if (deferred_.size() > kFallbackDeferredMax) deferred_.pop_front();
  if (route.is_fallback) return;
  facts->is_in_doubt_at_first_hop |= report.HasOutcome(smtp::OutcomeClass::kInDoubt);
  if (has_switched) {
    facts->has_switched_route = true;
    facts->fallback_wait = absl::Microseconds(1);
    if (task.tests_first_hop && failure == nullptr && has_delivered) working_.insert(name);
  } else if (failure != nullptr) {
    facts->fallback_wait = Suspect(task, route, SharedFailureText(failure->answer),
                                   /*needs_message=*/failure->phase >= smtp::Phase::kMail);
    // Other mail has passed since its last try, so the failure is this message's own.
    if (task.last_rule == RuleName(OutcomeRule::kFallback) &&
        parts_.successes.Last({.host = name}) > report.started - absl::Minutes(1))
      facts->fallback_wait.reset();
  } else if (report.waits_for_next_hop && route.login) {
    const RefusedLoginMap refused = parts_.logins.Refused(*task.policy);
    const auto found = refused.find(LoginName(route));
    if (found != refused.end()) Suspect(task, route, found->second, /*needs_message=*/false);
  }
}

bool RouteFallbacks::Divert(const AttemptTask& task, const std::string& why) {
  const RouteSettings& route = RouteOfTask(task);
  if (route.fallback == nullptr || !Suspect(task, route, why, /*needs_message=*/true)) return false;
  suspicions_.at(FallbackScope(route, task.destination).RecordName()).is_proven = true;
  return true;
}

void RouteFallbacks::OnPaused(const Pause& pause, const std::string& destination,
                              const std::string& sender) {
  if (!pause.is_tested() || !pause.Holds(parts_.clock.Now()) ||
      pause.test->cause == smtp::ReplyCause::kNoSuchRecipient)
    return;
  AttemptTask sample;
  sample.policy = parts_.policy.Current();
  sample.destination = destination;
  sample.mailer.sender = sample.transaction.reverse_path = sender;
  const RouteSettings& route = RouteOfTask(sample);
  if (route.fallback == nullptr || sample.policy->Hosted(destination) != nullptr) return;
  const PausedMail& mail = pause.mail;
  const bool is_whole =
      route.kind == NextHopKind::kMx
          // In a cluster, a refusal of several addresses pauses only its sender at first.
          ? pause.test->cause == smtp::ReplyCause::kClientAddress &&
                parts_.successes.Last({.domain = destination}) < pause.from
          : mail.stream.empty() &&
                (mail.kind == PausedKind::kNextHop
                     ? mail.place == HostPortName(route.host, route.port)
                     : mail.place == route.pattern && mail.sender == route.sender);
  if (is_whole) Suspect(sample, route, pause.reason, /*needs_message=*/true);
}

void RouteFallbacks::OnSlow(const SlowAttempt& slow) {
  const AttemptTask& task = *slow.task;
  const RouteSettings& route = RouteOfTask(task);
  if (route.fallback == nullptr || slow.stage.dot_sent) return;
  // Each of a host's addresses may take most of that time.
  const bool has_session = slow.stage.phase >= smtp::Phase::kMail;
  const bool is_stalled =
      (has_session ? slow.silent : parts_.clock.Now() - slow.stage.started) >= kFirstHopSilenceMax;
  if (parts_.policy.Current()->FallbackRecord(route, task.destination) != nullptr) {
    if (is_stalled || !task.tests_first_hop) parts_.runner.GiveUpOn(slow.task);
  } else if (is_stalled && (!has_session || route.kind != NextHopKind::kMx)) {
    Suspect(task, route, format("no answer at {}", smtp::ToString(slow.stage.phase)), has_session);
  }
}

void RouteFallbacks::OnRecorded(const queue::AttemptRecorded& attempt, const std::string& sender) {
  if (suspicions_.empty() || attempt.delivered == 0 || attempt.deferred > 0) return;
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  const RouteSettings& route = policy->RouteFor(attempt.destination, sender);
  const std::string name = FallbackScope(route, attempt.destination).RecordName();
  const auto found = suspicions_.find(name);
  if (found == suspicions_.end()) return;
  // A message that was under way when the quota ran out says nothing.
  const Suspicion& suspicion = found->second;
  if ((suspicion.test.trial_bytes_min > 0 ? attempt.started : attempt.ended) <= suspicion.since)
    return;
  parts_.successes.Add({.host = found->first}, parts_.clock.Now());
  suspicions_.erase(found);
}

bool RouteFallbacks::Advance(const PolicySnapshot& policy, const Suspicion& suspicion) {
  const Pause* const former = policy.pauses() ? policy.pauses()->Find(suspicion.scope) : nullptr;
  const absl::Duration age = absl::AbsDuration(parts_.clock.Now() - suspicion.since);
  if ((former != nullptr && former->until >= suspicion.since) || age > absl::Minutes(2))
    return true;
  absl::Duration delay = suspicion.test.interval / kSuspicionsPerInterval;
  // A throttled address gets its witness later than ten seconds after a refusal.
  const bool was_refuted = suspicion.test.trial_bytes_min == 0 &&
                           parts_.successes.Last({.host = suspicion.scope.RecordName()}) >
                               suspicion.since - suspicion.test.interval;
  if (was_refuted || parts_.connect_faults.IsIsolatedFault(suspicion.next_hop_name) ||
      !parts_.connect_faults.State().lost_path.empty())
    delay += kOwnFaultDelay;
  if (age >= delay || suspicion.is_proven)
    pause_store_.Begin(suspicion.scope, kFallbackDuration, suspicion.reason, suspicion.test);
  return false;
}

void RouteFallbacks::Review(const PolicySnapshot& policy, const Pause& record) {
  const PauseTest& test = *record.test;
  const std::string name = record.mail.RecordName();
  const RouteSettings& first = policy.FirstRouteFor(test.destination, test.sender);
  const absl::Time now = parts_.clock.Now();
  const char* end = nullptr;
  if (working_.contains(name)) {
    end = "the first next hop works again";
  } else if (policy.FallbackRecord(first, test.destination) != &record) {
    end = "the route has changed";
  } else if (IsPaused(policy, *first.fallback)) {
    end = "an operator has paused the fallback";
  } else if (first.kind == NextHopKind::kMx && now > record.from + kDestinationFallbackTime) {
    end = "it has lasted an hour";
  }
  if (end != nullptr) pause_store_.End(record, end);
  if (end != nullptr || now < test.next_trial) return;
  if (test.trial_bytes_min > 0) {
    // While the fallback fails too, its backoff would leave no message for the trial.
    if (parts_.clock.SinceBoot() < next_nudge_) return;
    next_nudge_ = parts_.clock.SinceBoot() + absl::Seconds(1);
    return RetryDeferred(name, 1);
  }
  ClaimTrial(record, [this, name, test](bool is_claimed) {
    if (!is_claimed) return;
    parts_.runner.Probe({test.destination, test.sender, parts_.policy.Current()->WithoutPauses()},
                        [this, name](const RouteProbeReport& report) {
                          if (report.ok) parts_.apply.Post([this, name] { working_.insert(name); });
                        });
  });
}

void RouteFallbacks::Tick() {
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  if (!parts_.policy.known()) return;
  if (policy->pauses() != nullptr && policy->pauses()->HoldsTested(parts_.clock.Now())) {
    for (const Pause& pause : policy->pauses()->all()) {
      if (pause.test && !pause.test->route.empty())
        OnPaused(pause, pause.test->destination, pause.test->sender);
    }
  }
  std::erase_if(suspicions_, [&](const auto& one) { return Advance(*policy, one.second); });
  std::map<std::string, PauseTest> ended = std::exchange(in_force_, {});
  for (size_t i = 0; policy->fallbacks_in_use() != 0 && i < policy->pauses()->records().size();
       ++i) {
    const Pause& record = policy->pauses()->records()[i];
    if (!record.diverts()) continue;
    const std::string name = record.mail.RecordName();
    in_force_[name] = *record.test;
    if (ended.erase(name) == 0) {
      RetryDeferred(name, kFallbackDeferredMax);
      Log(LogLevel::kWarn, "fallback_began",
          {{"next_hop", record.mail.place}, {"reason", record.reason}});
    }
    Review(*policy, record);
  }
  for (const auto& [name, test] : ended) {
    const RouteSettings& first = policy->FirstRouteFor(test.destination, test.sender);
    Log(LogLevel::kInfo, "fallback_ended",
        {{"next_hop", FallbackScope(first, test.destination).place}});
    RetryDeferred(name, kFallbackDeferredMax);
    if (first.login) parts_.logins.Reopen(first);
  }
  std::erase_if(working_, [this](const std::string& name) { return !in_force_.contains(name); });
}

}  // namespace holdfast::node
