#include "node/runtime/dispatch/group_duties.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/log.h"
#include "node/backup_mx/outage/outage_service.h"
#include "node/inbound/submit/envelope_codec.h"
#include "node/outbound/bounce/expiry.h"
#include "node/outbound/delivery/attempt_finding.h"
#include "node/outbound/delivery/mail_trust.h"
#include "node/outbound/delivery/postponed_recipients.h"
#include "node/outbound/delivery/route_options.h"
#include "node/outbound/paths/receiver_permits.h"
#include "node/outbound/paths/source_assignment.h"
#include "node/outbound/render/templated_mail.h"
#include "node/outbound/suppression/send_check.h"
#include "node/replication/control/hosted_domains.h"
#include "node/runtime/dispatch/attempt_judge.h"
#include "node/runtime/dispatch/dot_notes.h"
#include "node/runtime/dispatch/failure_stamp.h"
#include "node/runtime/dispatch/forwarded_attempt.h"
#include "node/runtime/dispatch/keep_stamp.h"
#include "node/runtime/dispatch/refusal_reports.h"
#include "proto/command.pb.h"
#include "queue/queue_view.h"
#include "queue/state/rows.h"

namespace holdfast::node {
namespace {

constexpr size_t kStalePerSweep = 1000;
constexpr absl::Duration kSweepInterval = absl::Milliseconds(500);
constexpr absl::Duration kStaleInterval = absl::Minutes(5);
// What an attempt holds at most at a time: one body and its encoding.
constexpr uint64_t kAttemptMemoryMax = 2 << 20;
// A hand-over waits so long for attempts short of their dot to end, and then so long for the other
// node to take over, before this one goes on.
constexpr absl::Duration kHandOverCutMax = absl::Seconds(1);
constexpr absl::Duration kHandOverWait = absl::Seconds(3);
// In the suspects' gate all have one destination.
constexpr char kSuspects[] = "suspects";

// Of what stays open.
void DueAtOnce(command::AttemptOutcome* outcome) {
  if (outcome->next_due_us() > outcome->ended_us()) outcome->set_next_due_us(outcome->ended_us());
}

bool DecidedAnything(const AttemptReport& report) {
  return report.intent_made ||
         std::any_of(report.outcomes.begin(), report.outcomes.end(), [](const auto& one) {
           return one.outcome != smtp::OutcomeClass::kNotAttempted;
         });
}

// The message that somebody removed or holds, if that is what the event says.
const queue::QueueId* StoppedBy(const queue::Event& event) {
  if (const auto* held = std::get_if<queue::MessageHeld>(&event)) return &held->message.queue_id;
  const auto* ended = std::get_if<queue::RecipientFinal>(&event);
  const bool removed = ended != nullptr && ended->end == queue::RecipientEnd::kRemoved;
  return removed ? &ended->message.queue_id : nullptr;
}

}  // namespace

GroupDuties::GroupDuties(GroupId group, const DutyParts& parts, const DutyOptions& options)
    : group_(group),
      parts_(parts),
      options_(options),
      rows_(parts.groups.Rows(group)),
      route_lookup_(parts.policy, parts.next_hops, parts.clock),
      scheduler_(options.scheduler, route_lookup_, parts.permits, group.value()),
      next_hop_entry_(scheduler_, parts.next_hops, parts.policy, parts.apply, parts.clock,
                      parts.judge.trials()),
      notices_(parts, parts.store, group, parts.next_queue_id),
      outcomes_(notices_, parts.next_hops,
                [outages = parts.outages](const auto& domain, const auto& recipient) {
                  return outages == nullptr || outages->WasKnown(domain, recipient);
                }),
      recorder_(std::make_shared<Recorder>(group, parts.groups, parts.apply, parts.policy)),
      lease_(std::make_shared<LeaderLease>(group, parts.groups, parts.clock, options.lease)),
      random_(options.seed),
      unreadable_(UnreadableParts()),
      holds_(group, options.node, parts.notes, *recorder_, parts.clock),
      in_doubt_(group, {options.node.value(), options.boot_id},
                {parts, *recorder_, outcomes_, parts.notes, holds_, under_way_},
                options.election_min, options.mutation),
      noted_(group, options.dot_notes, {parts, *recorder_, outcomes_}) {}

GroupDuties::~GroupDuties() = default;

queue::AttemptKey GroupDuties::KeyOf(uint64_t attempt_id) const {
  return {attempt_id, options_.node.value(), options_.boot_id};
}

UnitViews::View GroupDuties::Show(const queue::UnitKey& key) const {
  return views_.Show(GroupReader(*rows_), key, parts_.clock.Now());
}

void GroupDuties::OnLeaderChange(bool leads) {
  views_.Clear();
  leads_ = leads;
  if (leads) TellFailedHandOver();
  handed_over_ = std::exchange(hand_over_, std::nullopt);
  recorder_->OnLeaderChange(leads);
  in_doubt_.OnLeaderChange();
  if (!leads) {
    unreadable_.Clear();
    sender_retry_ = {};
    for (const auto& [attempt_id, key] : std::exchange(quarantined_, {})) {
      EndGrant(key, attempt_id, queue::AttemptEnded::Kind::kGone, "");
    }
    scheduler_.OnFollower();
    parts_.runner.AbortShortOfDot(group_);
    return;
  }
  ++leadership_;
  next_sweep_ = parts_.clock.SinceBoot();
  suppressions_.Forget();
  retries_.Reset();
  scheduler_.OnLeader(parts_.clock.Now());
  if (!IsPassive()) AbandonStale();
  RunScheduler();
}

void GroupDuties::OnEvents(const std::vector<queue::Event>& events) {
  views_.OnEvents(events);
  if (parts_.outages != nullptr) parts_.outages->OnEvents(group_, events);
  parts_.refusals->OnEvents(group_, events);
  const queue::AttemptRecorded* recorded = nullptr;
  for (const queue::Event& event : events) {
    // The events of an attempt's recipients follow its own, and have the size of the message.
    if (const auto* attempt = std::get_if<queue::AttemptRecorded>(&event)) {
      recorded = attempt;
      if (attempt->delivered > 0)
        parts_.judge.confirmation().resolver().OnDelivered(attempt->destination);
    }
    const auto* ended = std::get_if<queue::RecipientFinal>(&event);
    if (ended != nullptr && recorded != nullptr) {
      parts_.judge.OnRecorded(*std::exchange(recorded, nullptr), *ended);
    }
    const auto* released = std::get_if<queue::MessageReleased>(&event);
    if (released != nullptr) parts_.notes.Forget(released->message.queue_id);
    if (const auto* gone = std::get_if<queue::MessageEnded>(&event))
      sender_retry_.OnMessageEnded(gone->queue_id);
    const auto* asked = std::get_if<queue::AttemptsAsked>(&event);
    // Not what this leader proposed itself: two units could drive each other round.
    if (asked != nullptr && asked->by_operator) {
      under_way_.AskAgain(asked->key, asked->destination);
      if (leads_) parts_.judge.OnAsked(*asked);
      const auto view = parts_.policy.Current()->routes_by_sender() ? Show(asked->key) : nullptr;
      parts_.receivers->Reset(asked->destination, view ? view->row.envelope().sender() : "");
    }
    const queue::QueueId* const stopped = StoppedBy(event);
    if (stopped != nullptr && under_way_.HasAnyOf(*stopped)) {
      parts_.runner.AbortIntended(group_, stopped->ToString());
    }
  }
  parts_.judge.evidence().NoteMailboxes(events);
  if (!leads_) return;
  recorder_->OnEvents(events);
  scheduler_.OnEvents(events, parts_.clock.Now());
}

void GroupDuties::OnSnapshot() {
  if (parts_.outages != nullptr) parts_.outages->OnSnapshot(group_);
  parts_.refusals->OnSnapshot(group_);
}

bool GroupDuties::idle() const { return under_way_.empty() && recorder_->outcomes_waiting() == 0; }

void GroupDuties::Drain() {
  draining_ = true;
  scheduler_.SetPaused(true);
}

void GroupDuties::HandOver(NodeId target) {
  if (!leads_ || hand_over_) return;
  hand_over_ = HandingOver{target, parts_.clock.SinceBoot(), false};
  scheduler_.SetPaused(true);
  parts_.runner.AbortShortOfDot(group_);
  FollowHandOver();
}

void GroupDuties::RetryUnreached() {
  if (leads_) retries_.Begin();
}

void GroupDuties::FollowHandOver() {
  if (!hand_over_) return;
  const absl::Duration waited = parts_.clock.SinceBoot() - hand_over_->asked;
  if (!hand_over_->transferred && (idle() || waited > kHandOverCutMax)) {
    hand_over_->transferred = true;
    parts_.host.TransferLeadership(group_, hand_over_->target);
  }
  if (waited <= kHandOverCutMax + kHandOverWait) return;
  Log(LogLevel::kWarn, "hand_over_failed",
      {{"group", group_.value()}, {"target", hand_over_->target.value()}});
  hand_over_.reset();
}

// Who leads again so soon had nobody take over, or not for long.
void GroupDuties::TellFailedHandOver() {
  if (!handed_over_) return;
  if (parts_.clock.SinceBoot() - handed_over_->asked > kHandOverCutMax + kHandOverWait) return;
  Log(LogLevel::kWarn, "hand_over_failed",
      {{"group", group_.value()}, {"target", handed_over_->target.value()}});
}

std::vector<uint64_t> GroupDuties::UnderWay(uint64_t boot_id,
                                            const std::vector<uint64_t>& attempts) const {
  std::vector<uint64_t> found;
  if (boot_id != options_.boot_id) return found;
  for (const uint64_t attempt : attempts) {
    if (under_way_.Contains(attempt)) found.push_back(attempt);
  }
  return found;
}

void GroupDuties::Tick() {
  recorder_->Tick();
  if (!has_minimum_level_ && !IsBelow(kMinimumLevel)) {
    has_minimum_level_ = true;
    // Only now can the nodes record what their dot notes say, so the wait for them begins anew.
    in_doubt_.OnLeaderChange();
  }
  // The policy says how long a recipient's copy is kept.
  if (has_minimum_level_ && parts_.policy.known() && parts_.health.IsCurrent())
    noted_.Tick(GroupReader(*rows_));
  if (!leads_) return;
  FollowHandOver();
  FollowLevel();
  const absl::Duration now = parts_.clock.SinceBoot();
  const bool is_passive = IsPassive();
  if (!std::exchange(was_passive_, is_passive) && is_passive) {
    scheduler_.SetPaused(true);
    parts_.runner.AbortShortOfDot(group_);
  }
  if (is_passive) return;
  if (now >= next_sweep_) {
    next_sweep_ = now + kSweepInterval;
    in_doubt_.Sweep(GroupReader(*rows_));
    FollowQuarantine();
    unreadable_.Tick();
  }
  if (now >= next_stale_sweep_) AbandonStale();
  SweepSuppressed(*parts_.policy.Current());
  ProposeRetry(retries_.Step(GroupReader(*rows_), parts_.clock.Now()));
  RunScheduler();
}

uint32_t GroupDuties::StateVersion() const {
  const absl::StatusOr<uint32_t> version = queue::ReadStateVersion(GroupReader(*rows_));
  HOLDFAST_CHECK(version.ok()) << "queue rows: " << version.status();
  return *version;
}

bool GroupDuties::IsBelow(uint32_t level) {
  if (state_version_ < level) state_version_ = StateVersion();
  return state_version_ < level;
}

void GroupDuties::FollowLevel() {
  const bool early = options_.mutation == NodeMutation::kRaiseEarly;
  const uint32_t agreed = early ? parts_.level.build().max : parts_.level.agreed();
  const absl::Duration now = parts_.clock.SinceBoot();
  if (agreed < kMinimumLevel || !IsBelow(agreed) || now < next_raise_) return;
  // Quarantines expire by the entry's timestamp.
  if (!parts_.health.MayStamp().ok() || !parts_.health.has_compared_clock()) return;
  next_raise_ = now + kSweepInterval;  // The proposal may be lost.
  Log(LogLevel::kInfo, "raises_state_version",
      {{"group", group_.value()}, {"from", state_version_}, {"to", agreed}});
  command::Command raise;
  raise.mutable_raise_state_version()->set_version(agreed);
  raise.mutable_raise_state_version()->set_stamped_us(absl::ToUnixMicros(parts_.clock.Now()));
  recorder_->Propose(std::move(raise), {});
}

void GroupDuties::Wake() {
  if (std::exchange(waking_, true)) return;
  parts_.apply.Post([this] {
    waking_ = false;
    RunScheduler(false);
  });
}

void GroupDuties::RunScheduler(bool all_due) {
  // A group below the cluster's level would record outcomes by older rules.
  scheduler_.SetPaused(!MayAttempt() || recorder_->stuck() || IsBelow(parts_.level.agreed()));
  parts_.permits.Advance(parts_.clock.SinceBoot());
  scheduler_.SetBulkPaused(parts_.send_check != nullptr && parts_.send_check->bulk_must_wait());
  parts_.permits.AllowBehind(parts_.gate.roomy());
  scheduler_.SetBulkRoom(parts_.gate.bulk_room());
  for (const LoginPause& one : parts_.logins.TakeUpdates()) {
    parts_.permits.Bar(one.login, one.until, one.why);
  }
  // Before it grants by the old one.
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  const std::pair pauses(policy->pauses(), parts_.next_hops.ramp_changes());
  const bool other_pauses = std::exchange(pauses_, pauses) != pauses;
  const bool other_domains =
      std::exchange(hosted_domains_, policy->hosted_domains()) != policy->hosted_domains();
  // A new primary or fallback ends all backoffs, as a new policy does. Adding a domain must not.
  const uint64_t routing =
      policy->version() + policy->hosted_domains()->reroutes() + policy->fallbacks_in_use();
  if (std::exchange(policy_version_, routing) != routing) {
    scheduler_.OnPolicy();
    parts_.runner.AbortBehind(group_);
  } else if (other_pauses || other_domains) {
    scheduler_.OnPauses();
    parts_.runner.AbortBehind(group_);
  }
  const GroupReader reader(*rows_);
  const absl::Time now = parts_.clock.Now();
  const std::vector<queue::Grant> grants =
      all_due ? scheduler_.Tick(now, reader) : scheduler_.GoOn(now, reader);
  HOLDFAST_CHECK(reader.status().ok()) << "queue rows: " << reader.status();
  recorder_->BeginRound();
  for (const queue::Grant& grant : grants) StartAttempt(grant);
  recorder_->EndRound();
}

void GroupDuties::EndGrant(const queue::UnitKey& key, uint64_t attempt_id,
                           queue::AttemptEnded::Kind kind, std::string text) {
  const std::optional<std::string> asked = under_way_.Remove(attempt_id);
  if (kind == queue::AttemptEnded::Kind::kNotSent) {
    parts_.notes.Interrupt(key);
  } else {
    parts_.notes.End(key);
  }
  scheduler_.OnAttemptEnded({key, attempt_id, kind, std::move(text)});
  // What this attempt found is no reason to let the destination rest.
  if (asked) scheduler_.OnEvents({{queue::AttemptsAsked{key, *asked}}}, parts_.clock.Now());
  LetNextSuspectIn(attempt_id);
}

// Not before its note has ended: a crash that the next one causes would count for both.
void GroupDuties::LetNextSuspectIn(uint64_t attempt_id) {
  if (suspect_ != attempt_id) return;
  suspect_.reset();
  parts_.suspects_gate.Leave(kSuspects);
}

void GroupDuties::StartAttempt(queue::Grant grant) {
  const UnitViews::View view = Show(grant.key);
  if (view == nullptr) {
    EndGrant(grant.key, grant.attempt_id, queue::AttemptEnded::Kind::kGone, "");
    return;
  }
  std::shared_ptr<AttemptTask> task = MakeTask(grant, *view);
  if (task == nullptr) {
    EndGrant(grant.key, grant.attempt_id, queue::AttemptEnded::Kind::kGone, "");
    return;
  }
  if (!grant.failed_already.empty()) {
    grant.failed_already = next_hop_entry_.WhyGivenUp(grant, task->mailer);
  }
  if (holds_.HoldIfUnsafe(grant.key, *view, *task->policy)) {
    quarantined_.emplace(grant.attempt_id, grant.key);
    // A whole mailing may be held, and other mail needs the connections meanwhile.
    scheduler_.OnConnectionFree(
        {grant.key, grant.attempt_id, queue::AttemptEnded::Kind::kGone, ""});
    return;
  }
  under_way_.Add(grant.attempt_id, grant.key);
  parts_.metrics.attempts_running.Add(1);
  const uint64_t memory =
      std::min<uint64_t>(view->row.envelope().content_bytes(), kAttemptMemoryMax);
  task->alone = parts_.notes.Of(grant.key) == Suspicion::kAttemptAlone;
  if (!task->alone) {
    EnterGate(task, grant, memory);
    return;
  }
  // It may wait here for long, and others that were granted behind it have the connection then.
  task->slot.behind = true;
  parts_.suspects_gate.Enter(kSuspects, 1, 0, [this, task, grant, memory](ByteBudget::Reservation) {
    EnterGate(task, grant, memory);
  });
}

void GroupDuties::EnterGate(const std::shared_ptr<AttemptTask>& task, const queue::Grant& grant,
                            uint64_t memory_bytes) {
  const std::string failed_already = grant.failed_already;
  const queue::UnitKey key = grant.key;
  // Behind each attempt that has a connection one may wait.
  parts_.gate.Enter(
      grant.destination, 2 * grant.limits.concurrency_max, memory_bytes,
      [this, task, key, failed_already](ByteBudget::Reservation reservation) {
        task->memory = std::move(reservation);
        auto go = [this, task, key, failed_already] {
          AwaitSuppressionTable(task, [this, task, key, failed_already](bool ready) {
            StartAdmitted(task, key, failed_already, ready);
          });
        };
        if (!failed_already.empty()) return go();
        parts_.judge.trials().Await(task, std::move(go));
      },
      task->mailer.subqueue.bulk);
}

void GroupDuties::FollowQuarantine() {
  for (auto one = quarantined_.begin(); one != quarantined_.end();) {
    const auto [attempt_id, key] = *one;
    const UnitViews::View view = Show(key);
    const bool is_ready = view != nullptr && StateOf(key) == UnreadableUnits::State::kWaits;
    if (is_ready && holds_.HoldIfUnsafe(key, *view, *parts_.policy.Current())) {
      ++one;
      continue;
    }
    one = quarantined_.erase(one);
    EndGrant(key, attempt_id,
             is_ready ? queue::AttemptEnded::Kind::kNotSent : queue::AttemptEnded::Kind::kGone, "");
  }
}

std::shared_ptr<AttemptTask> GroupDuties::MakeTask(const queue::Grant& grant,
                                                   const queue::MessageView& view) {
  if (grant.key.unit >= view.units.size()) return nullptr;
  const queue::UnitView& unit = view.units[grant.key.unit];
  if (unit.ended || unit.row.held() || unit.row.has_intent()) return nullptr;
  auto task = std::make_shared<AttemptTask>();
  task->group = group_;
  task->queue_id = grant.key.queue_id.ToString();
  task->unit = grant.key.unit;
  task->attempt_id = grant.attempt_id;
  task->mailer = MailerOf(view.row.envelope(), unit.row);
  task->is_forwarded = !unit.row.forwarded_for().empty();
  task->slot = next_hop_entry_.SlotOf(grant, task->mailer);
  task->leadership = leadership_;
  task->destination = unit.row.destination();
  task->attempts_before = unit.row.attempts();
  task->extra_attempts = unit.row.extra_attempts();
  if (grant.is_throttled) {
    task->receiver = std::make_shared<ReceiverUse>();
    task->receiver->verdict = {.wait = absl::ZeroDuration(), .may_be_path_failure = false};
  }
  task->accepted = absl::FromUnixMicros(view.row.accepted_us());
  task->message_id = view.row.envelope().message_id();
  task->vouched = MailTrustOf(view.row.envelope());
  if (!view.row.envelope().stream().empty() || unit.row.has_sources() ||
      (pauses_.first != nullptr && pauses_.first->HoldsSources(parts_.clock.Now()))) {
    task->source = std::make_shared<Source>();
    task->source->history = unit.row.sources();
  }
  task->transaction = TransactionOf(view.row.envelope());
  if (const command::Envelope& envelope = view.row.envelope(); !envelope.stream().empty()) {
    task->stream = std::make_shared<StreamAttempt>(StreamAttempt{
        {envelope.auth_user(), envelope.stream(), envelope.mailing(), envelope.bulk()}});
  }
  if (std::optional<CheckedMail> mail = CheckedMailOf(view.row.envelope()))
    task->suppression = std::make_shared<TableAttempt>(TableAttempt{*std::move(mail)});
  task->templated = TemplatedMailOf(task->queue_id, view.row);
  task->policy = parts_.policy.Current();
  for (const queue::rows::RecipientRow& recipient : unit.row.recipients()) {
    if (recipient.end() != queue::rows::RecipientRow::OPEN) continue;
    const command::Recipient& row =
        view.row.envelope().recipients(static_cast<int>(recipient.recipient()));
    task->recipients.push_back({recipient.recipient(), RecipientOf(row), nullptr,
                                recipient.rule() == RuleName(OutcomeRule::kAvoidedHost),
                                row.is_copy()});
    if (task->recipients.size() == 1) task->last_rule = recipient.rule();
    task->providers.insert(row.providers().begin(), row.providers().end());
  }
  if (task->recipients.empty()) return nullptr;
  if (task->is_forwarded) SetForwardedEnvelope(view.row.envelope(), task.get());
  split_units_.SkipDeferred(grant.key, &task->recipients);
  for (const queue::rows::BodyRefRow& body : view.row.bodies()) {
    task->bodies.push_back(
        {{{group_, body.index(), body.term(), body.ordinal()}, body.bytes(), body.crc32c()},
         body.uncompressed_bytes()});
  }
  return task;
}

void GroupDuties::ReportNotSent(const std::shared_ptr<AttemptTask>& task) {
  const absl::Time now = parts_.clock.Now();
  const AttemptReport report = StoppedReport(*task, now, now);
  // Posted: the gate is still in the middle of Enter().
  parts_.apply.Post([this, task, report] { OnAttemptDone(task, report); });
}

void GroupDuties::Launch(std::shared_ptr<AttemptTask> task, const queue::UnitKey& key) {
  const bool has_source = !task->source || parts_.sources->Prepare(*task);
  const auto take_turn = [this, key, attempt_id = task->attempt_id](const std::string& receiver) {
    return scheduler_.EnterReceiver(key, attempt_id, receiver);
  };
  if (!parts_.receivers->Prepare(task, has_source, take_turn)) return ReportNotSent(task);
  if (const auto reply = parts_.receivers->SkipRepeat(*task))
    return FailWithoutAttempt(task, *reply);
  if (options_.dot_notes) task->witness = options_.dot_notes->Begin(*task, KeyOf(task->attempt_id));
  // Over a connection that is open its dot follows soon, and need not wait then. One that has yet
  // to connect may take minutes, in which a crash would leave in doubt what nobody has sent.
  if (task->slot.warm && (!task->source || task->source->MayIntendEarly())) IntendEarly(*task);
  Context* const apply = &parts_.apply;
  parts_.runner.Start(
      std::move(task), [this, apply](std::shared_ptr<AttemptTask> done, AttemptReport report) {
        auto shared = std::make_shared<AttemptReport>(std::move(report));
        shared->feedback.begun = shared->begun && !shared->waits_for_next_hop;
        apply->Post([this, done = std::move(done), shared = std::move(shared)] {
          DropPostponed(done.get(), shared.get());
          parts_.receivers->Finish(*done, shared->feedback);
          parts_.judge.confirmation().Await(*done, *shared,
                                            [this, done, shared] { OnAttemptDone(done, *shared); });
        });
      });
}

// The destination rests, and this unit has no time left to wait for its recovery.
void GroupDuties::FailWithoutAttempt(const std::shared_ptr<AttemptTask>& task,
                                     const std::string& why) {
  AttemptReport report = ReportWithoutAttempt(task->recipients.size(), why, parts_.clock.Now(),
                                              task->policy->settings().reply_rules);
  if (const UnitViews::View view = Show({*queue::QueueId::Parse(task->queue_id), task->unit}))
    AddOwnReplies(task->recipients, view->units[task->unit].row, &report);
  for (smtp::RecipientOutcome& one : report.outcomes) {
    if (task->throttling() != nullptr) one.answer.enhanced = {4, 4, 5};  // Congestion.
  }
  // Posted: the gate is still in the middle of Enter().
  parts_.apply.Post([this, task, report] { OnAttemptDone(task, report); });
}

void GroupDuties::OnAttemptDone(const std::shared_ptr<AttemptTask>& task,
                                const AttemptReport& report) {
  AttemptFacts facts = parts_.judge.Observe(*task, report);
  parts_.metrics.attempts_running.Add(-1);
  task->memory.Release();
  parts_.gate.Leave(task->destination, task->mailer.subqueue.bulk);
  if (task->alone) suspect_ = task->attempt_id;
  const std::optional<queue::QueueId> id = queue::QueueId::Parse(task->queue_id);
  HOLDFAST_CHECK(id.has_value());
  queue::AttemptEnded found = FindingOf({*id, task->unit}, task->attempt_id, report);
  if (!report.not_sent && facts.SparesDestination()) {
    found.kind = queue::AttemptEnded::Kind::kAnswered;
  }
  if (const queue::ThrottleVerdict* const throttling = task->throttling();
      throttling && !report.not_sent) {
    if (throttling->wait) found.kind = queue::AttemptEnded::Kind::kTooMany;
  }
  // Of those who are all suppressed the destination has not heard, nor of a replay.
  if (task->recipients.empty() || report.is_replayed) found.kind = queue::AttemptEnded::Kind::kGone;
  // Others may use the connection while the outcome is written.
  scheduler_.OnConnectionFree(found);
  const auto end = [this, found] { EndGrant(found.key, found.attempt_id, found.kind, found.text); };
  UnitViews::View view = Show(found.key);
  if (view == nullptr || view->units[task->unit].ended) {  // Meanwhile: nothing to record.
    return EndGrant(found.key, found.attempt_id, queue::AttemptEnded::Kind::kGone, found.text);
  }
  // Led elsewhere, now or in between, and no dot was allowed: the unit is due there, or has gone on
  // without us.
  const bool intended = IsIntended(*task, report, *view);
  if (!intended && !IsOurs(*task)) return end();
  if (report.waits_for_next_hop || (!report.begun && !task->recipients.empty())) {
    EndUntried(*task, *view, intended, end);
  } else if (report.unreadable && !DecidedAnything(report)) {
    EndUntried(*task, *view, intended,
               [this, task, key = found.key, report] { AwaitContent(*task, key, report); });
  } else {
    AttemptVerdict verdict = parts_.judge.Judge(*task, *view, std::move(facts));
    sender_retry_.OnVerdict(*task, view->row.envelope(), &verdict);
    if (verdict.ends_backoff) under_way_.AskAgain(found.key, task->destination);
    if (outcomes_.MayReportDelay(*view, task->unit, verdict.report, *parts_.policy.Current())) {
      view = views_.ShowAll(GroupReader(*rows_), *id, parts_.clock.Now());
    }
    RecordOutcome(*task, verdict, *view, found);
  }
}

void GroupDuties::EndUntried(AttemptTask& task, const queue::MessageView& view, bool intended,
                             std::function<void()> end) {
  const bool reports_delay = parts_.judge.unproven().TakeDelayDsn(task);
  if (!intended && !task.postponed_until) return end();
  MadeOutcome made = outcomes_.MakeUntried(view, task.unit, KeyOf(task.attempt_id), task.recipients,
                                           parts_.clock.Now());
  if (task.postponed_until) made.outcome.set_next_due_us(absl::ToUnixMicros(*task.postponed_until));
  if (reports_delay && view.row.warned_us() == 0) {
    const absl::Time now = parts_.clock.Now();
    made.delay_notices = outcomes_.MakeDelayNotices(
        *views_.ShowAll(GroupReader(*rows_), view.queue_id, now), *task.policy, now);
  }
  recorder_->Outcome(std::move(made), [end = std::move(end), witness = task.witness] { end(); });
}

void GroupDuties::AwaitContent(const AttemptTask& task, const queue::UnitKey& key,
                               const AttemptReport& report) {
  if (!IsOurs(task)) {
    return EndGrant(key, task.attempt_id, queue::AttemptEnded::Kind::kNotSent, "");
  }
  (void)under_way_.Remove(task.attempt_id);
  parts_.notes.Interrupt(key);
  unreadable_.Add(key, task.attempt_id, *report.unreadable,
                  report.unrepairable ? report.not_sent_reason : "");
  LetNextSuspectIn(task.attempt_id);
}

void GroupDuties::RecordOutcome(const AttemptTask& task, const AttemptVerdict& verdict,
                                const queue::MessageView& view, const queue::AttemptEnded& found) {
  const AttemptReport& report = verdict.report;
  // The policy of this moment judges, which may have changed while the attempt ran.
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  const uint64_t attempt_id = task.attempt_id;
  MadeOutcome made = outcomes_.Make(view, task.unit, KeyOf(attempt_id), task.recipients, report,
                                    *policy, random_.Next());
  split_units_.Schedule(found.key, report, view.units[task.unit].row.due_us(), &made.outcome);
  if (task.source && task.source->outcome) *made.outcome.mutable_source() = *task.source->outcome;
  AddSuppressions(task, report, &made.outcome);
  if (verdict.history) *made.outcome.mutable_source()->mutable_history() = *verdict.history;
  made.outcome.set_is_extra(report.is_extra);
  StampKeepPeriods(view.row.envelope(), *policy, &made.outcome);
  StampBounceClasses(task, report, &made.outcome);
  StampRules(verdict, &made.outcome);
  StampDeadLetters(view.row.envelope(), report, *policy, outcomes_.is_known(), &made.outcome);
  if (options_.mutation == NodeMutation::kNoticeTwice && !made.notices.empty()) {
    MadeOutcome again = outcomes_.Make(view, task.unit, KeyOf(attempt_id), task.recipients, report,
                                       *policy, random_.Next());
    std::move(again.notices.begin(), again.notices.end(), std::back_inserter(made.notices));
  }
  if (made.outcome.in_doubt()) {
    // The `attempt` line is written after the commit, and is lost if this node dies in between.
    Log(LogLevel::kWarn, "outcome_unknown",
        {{"group", group_.value()}, {"queue_id", found.key.queue_id.text()}});
  }
  // What nobody knows the outcome of waits as the policy has it.
  const bool may_hurry = !made.outcome.in_doubt();
  const bool at_once = may_hurry && under_way_.AskedAgain(attempt_id);
  if (at_once) DueAtOnce(&made.outcome);
  if (options_.mutation == NodeMutation::kForgetOutcomes && !IsOurs(task)) {
    return EndGrant(found.key, attempt_id, found.kind, found.text);
  }
  recorder_->Outcome(std::move(made), [this, found, may_hurry, at_once, witness = task.witness] {
    // It was asked for while the outcome, with its usual wait, was on its way into the log.
    const bool late = may_hurry && !at_once && under_way_.AskedAgain(found.attempt_id);
    EndGrant(found.key, found.attempt_id, found.kind, found.text);
    if (late) ProposeRetry({found.key.queue_id.ToString()});
  });
}

// Once: if the node stops just now, the messages wait as usual.
void GroupDuties::ProposeRetry(const std::set<std::string>& queue_ids) {
  if (queue_ids.empty()) return;
  command::Command retry;
  for (const std::string& id : queue_ids) retry.mutable_retry()->add_queue_ids(id);
  retry.mutable_retry()->set_actor(std::string(queue::kQueueActor));
  retry.mutable_retry()->set_stamped_us(absl::ToUnixMicros(parts_.clock.Now()));
  recorder_->Propose(std::move(retry), {});
}

void GroupDuties::ReturnPermits(const AttemptTask& task) {
  const queue::UnitKey key{*queue::QueueId::Parse(task.queue_id), task.unit};
  parts_.receivers->Finish(task, {});
  scheduler_.OnConnectionFree({key, task.attempt_id, queue::AttemptEnded::Kind::kNotSent, ""});
}

void GroupDuties::SweepSuppressed(const PolicySnapshot& policy) {
  if (recorder_->outcomes_waiting() > SuppressionSweep::kRowsPerStep) return;
  for (const queue::UnitKey& key : suppressions_.Step(GroupReader(*rows_), policy)) {
    // The outcome of an attempt that is under way will say it.
    if (under_way_.Has(key) || StateOf(key) != UnreadableUnits::State::kWaits) continue;
    MadeOutcome made =
        outcomes_.MakeSuppressed(*Show(key), key.unit, KeyOf(0), policy, parts_.clock.Now());
    if (made.outcome.recipients_size() > 0) recorder_->Outcome(std::move(made), [] {});
  }
}

// A submission of this node from before its start has lost its session; so has one of another node
// that is older than any session may be. That node says itself when a submission ends without its
// content, unless it crashes.
void GroupDuties::AbandonStale() {
  const GroupReader reader(*rows_);
  const absl::Time now = parts_.clock.Now();
  next_stale_sweep_ = parts_.clock.SinceBoot() + kStaleInterval;
  const absl::StatusOr<std::vector<queue::QueueId>> begun =
      queue::ListStaleSubmissions(reader, now, kStalePerSweep);
  HOLDFAST_CHECK(begun.ok()) << "queue rows: " << begun.status();
  for (const queue::QueueId& id : *begun) {
    const bool ours = id.node_bits() == queue::QueueId::NodeBits(options_.node);
    if (id.time() >= (ours ? options_.started : now - options_.submission_max)) continue;
    command::Command command;
    command.mutable_abandon()->set_queue_id(id.ToString());
    command.mutable_abandon()->set_reason("its node stopped before the submission was complete");
    command.mutable_abandon()->set_stamped_us(absl::ToUnixMicros(now));
    recorder_->Propose(std::move(command), {});
  }
}

}  // namespace holdfast::node
