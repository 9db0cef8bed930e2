// node/runtime/dispatch/group_duties.h
// GroupDuties is what the leader of a queue group does for its mail: lets the scheduler grant,
// starts attempts, records intents and outcomes, waits for what is in doubt and then settles it by
// policy, abandons submissions that were left half way, holds messages that seem to crash the node
// (AttemptNotes), and raises the group's state version when the cluster's feature level has risen.
//
// When leadership ends, attempts short of their dot are cut; those past it go on, and their
// outcomes are recorded with whoever leads by then. Before a planned transfer the same happens
// first, so that nothing has to be repeated. Open intents that a new leader finds are InDoubt's.
//
// Threads:  owned by the apply context, but for RecordIntent() and what attempts report, which post
//           there.
// Lifetime: everything in Parts outlives it; the apply context is stopped before it is destroyed.
// Limits:   attempts under way by scheduler and gate.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/context.h"
#include "base/random.h"
#include "node/common/node_metrics.h"
#include "node/common/node_mutation.h"
#include "node/outbound/bounce/notice_writer.h"
#include "node/outbound/delivery/attempt_runner.h"
#include "node/outbound/delivery/early_intent.h"
#include "node/outbound/limits/route_selector.h"
#include "node/outbound/paths/next_hop_permits.h"
#include "node/replication/control/feature_level.h"
#include "node/replication/control/policy.h"
#include "node/replication/env/node_env.h"
#include "node/replication/env/node_health.h"
#include "node/replication/groups/group_tables.h"
#include "node/replication/groups/groups.h"
#include "node/replication/peers/peers.h"
#include "node/runtime/dispatch/attempt_gate.h"
#include "node/runtime/dispatch/attempt_notes.h"
#include "node/runtime/dispatch/attempts_under_way.h"
#include "node/runtime/dispatch/in_doubt.h"
#include "node/runtime/dispatch/leader_lease.h"
#include "node/runtime/dispatch/message_holds.h"
#include "node/runtime/dispatch/noted_attempts.h"
#include "node/runtime/dispatch/outcome_writer.h"
#include "node/runtime/dispatch/recorder.h"
#include "node/runtime/dispatch/retry_sweep.h"
#include "node/runtime/dispatch/sender_retry.h"
#include "node/runtime/dispatch/split_units.h"
#include "node/runtime/dispatch/suppression_sweep.h"
#include "node/runtime/dispatch/unit_views.h"
#include "node/runtime/dispatch/unreadable_units.h"
#include "node/security/outbound_auth/provider_auth_gate.h"
#include "queue/schedule/attempt_permits.h"
#include "queue/schedule/scheduler.h"
#include "raft/host/group_host.h"

namespace holdfast::node {

class AttemptJudge;
class OutageService;
class ReceiverPermits;
class RefusalReports;
class SendCheck;
class SourceAssignment;
struct AttemptVerdict;

struct DutyParts : NodeEnv {
  raft::GroupHost& host;
  const raft::Store& store;
  NodeMetrics& metrics;
  AttemptRunner& runner;
  AttemptGate& gate;
  // Lets one suspect at a time through.
  AttemptGate& suspects_gate;
  AttemptNotes& notes;
  // What the schedulers of all groups share; the group's number is its name there.
  queue::AttemptPermits& permits;
  NextHops& next_hops;
  ProviderAuthGate& logins;
  AttemptJudge& judge;
  std::function<std::string()> next_queue_id;
  OutageService* outages = nullptr;  // May be null.
  SendCheck* send_check = nullptr;   // May be null.
  SourceAssignment* sources = nullptr;
  ReceiverPermits* receivers = nullptr;
  RefusalReports* refusals = nullptr;
};

struct DutyOptions {
  std::string hostname;
  NodeId node;
  uint64_t boot_id = 0;
  // The node's life began; submissions that it took before are abandoned.
  absl::Time started;
  // Other nodes' submissions without an end are abandoned after so long: no session lasts longer.
  absl::Duration submission_max = absl::Hours(2);
  // See LeaderLease.
  absl::Duration lease;
  absl::Duration election_min;
  std::shared_ptr<DotNotes> dot_notes;  // May be null.
  queue::SchedulerOptions scheduler;
  uint64_t seed = 0;  // Of the jitter in retries.
  NodeMutation mutation = NodeMutation::kNone;
};

class GroupDuties {
 public:
  GroupDuties(GroupId group, const DutyParts& parts, const DutyOptions& options);
  ~GroupDuties();

  void OnLeaderChange(bool leads);
  // Of a committed batch, which readers see.
  void OnEvents(const std::vector<queue::Event>& events);
  // A snapshot has replaced the group's rows.
  void OnSnapshot();
  // Lets the scheduler grant what can start; after events, which told it what is due: the index of
  // due destinations is looked at with each tick.
  void Run() { RunScheduler(false); }
  // A permit came back for which the scheduler waits.
  void Wake();
  // Every 50 ms or so.
  void Tick();
  // No new attempts from now on.
  void Drain();
  // Cuts attempts short of their dot, waits for that a moment, and transfers leadership to
  // `target`. What comes of it shows in leads(); if nothing does, attempts go on after
  // hand_over_wait.
  void HandOver(NodeId target);
  // Retries what the previous leader deferred without a reply; once in each leadership.
  void RetryUnreached();
  void ProposeRetry(const std::set<std::string>& queue_ids);
  // For an attempt that goes on, but no longer counts against connection limits.
  void ReturnPermits(const AttemptTask& task);

  // Thread-safe.
  void RecordIntent(const AttemptTask& task, std::function<void(absl::Status)> done);
  bool HasIntent(const AttemptTask& task) const;
  void ConfirmLeadership(const AttemptTask& task, std::function<void(absl::Status)> done);

  // Which of these attempts of this life are not settled yet.
  std::vector<uint64_t> UnderWay(uint64_t boot_id, const std::vector<uint64_t>& attempts) const;

  // It leads the message's group, and attempts nothing of the message now.
  bool LetsWait(const queue::QueueId& message) const {
    return leads_ && !under_way_.HasAnyOf(message);
  }

  // What the group's commands and rows may be, by its rows.
  uint32_t StateVersion() const;

  bool leads() const { return leads_; }
  // Nothing is under way and nothing waits to be recorded.
  bool idle() const;
  const queue::Scheduler& scheduler() const { return scheduler_; }
  NodeMutation mutation() const { return options_.mutation; }

 private:
  void RunScheduler(bool all_due = true);
  void StartAttempt(queue::Grant grant);
  // nullptr: nothing to attempt; the grant has been ended.
  std::shared_ptr<AttemptTask> MakeTask(const queue::Grant& grant, const queue::MessageView& view);
  void EnterGate(const std::shared_ptr<AttemptTask>& task, const queue::Grant& grant,
                 uint64_t memory_bytes);
  // The next five are in group_duties_suppression.cc. See SendCheck.
  void AwaitSuppressionTable(const std::shared_ptr<AttemptTask>& task,
                             std::function<void(bool)> done);
  // The attempt has passed the gate. Without `may_start` it ends as not sent.
  void StartAdmitted(const std::shared_ptr<AttemptTask>& task, const queue::UnitKey& key,
                     const std::string& failed_already, bool may_start);
  // Removes the suppressed recipients from the task, and gives the others their tokens.
  absl::Status CheckSuppressionTable(const queue::QueueId& id, AttemptTask& task) const;
  void DeferUnchecked(const std::shared_ptr<AttemptTask>& task, const absl::Status& why);
  // Adds the recipients that were removed, and pending rows for failures.
  void AddSuppressions(const AttemptTask& task, const AttemptReport& report,
                       command::AttemptOutcome* outcome);
  void Launch(std::shared_ptr<AttemptTask> task, const queue::UnitKey& key);
  void IntendEarly(AttemptTask& task);
  command::Intent MakeIntent(const AttemptTask& task) const;
  void FailWithoutAttempt(const std::shared_ptr<AttemptTask>& task, const std::string& why);
  void OnAttemptDone(const std::shared_ptr<AttemptTask>& task, const AttemptReport& report);
  // An intent of the attempt is open, or may be one day.
  bool IsIntended(const AttemptTask& task, const AttemptReport& report,
                  const queue::MessageView& view) const;
  // Closes the intent, if one was made, and goes on with `end`.
  void EndUntried(AttemptTask& task, const queue::MessageView& view, bool intended,
                  std::function<void()> end);
  void AwaitContent(const AttemptTask& task, const queue::UnitKey& key,
                    const AttemptReport& report);
  void RecordOutcome(const AttemptTask& task, const AttemptVerdict& verdict,
                     const queue::MessageView& view, const queue::AttemptEnded& found);
  void EndGrant(const queue::UnitKey& key, uint64_t attempt_id, queue::AttemptEnded::Kind kind,
                std::string text);
  void LetNextSuspectIn(uint64_t attempt_id);
  // No attempt starts, and nothing is settled or abandoned. Outcomes of attempts past their dot are
  // recorded all the same, for without them mail would be repeated.
  bool IsPassive() const { return !has_minimum_level_ || !parts_.health.MayDeliver(); }
  // This node leads, and will for a while.
  bool MayAttempt() const { return leads_ && !hand_over_ && !draining_ && !IsPassive(); }
  // `task` was granted in this leadership: what other leaders did meanwhile it can't know.
  bool IsOurs(const AttemptTask& task) const { return leads_ && task.leadership == leadership_; }
  bool MayStart(const AttemptTask& task) const { return MayAttempt() && IsOurs(task); }
  // Whether the group's state version is lower.
  bool IsBelow(uint32_t level);
  // Once the control group permits it, the group goes there by an entry of its own log. No attempt
  // is granted until then.
  void FollowLevel();
  void ReportNotSent(const std::shared_ptr<AttemptTask>& task);
  void FollowHandOver();
  void TellFailedHandOver();
  // Records what policy suppresses of the mail that waits.
  void SweepSuppressed(const PolicySnapshot& policy);
  // Ends the grants of messages whose quarantine was applied, and asks again for the others.
  void FollowQuarantine();
  // A unit whose content could not be read for so long that its attempt counts as failed.
  void PutOffUnreadable(const queue::UnitKey& key, uint64_t attempt_id);
  UnreadableUnits::State StateOf(const queue::UnitKey& key) const;
  UnreadableUnits::Parts UnreadableParts();
  void AbandonStale();
  queue::AttemptKey KeyOf(uint64_t attempt_id) const;
  UnitViews::View Show(const queue::UnitKey& key) const;

  const GroupId group_;
  const DutyParts parts_;
  const DutyOptions options_;
  const std::unique_ptr<raft::StateReader> rows_;
  const RouteSelector route_lookup_;
  queue::Scheduler scheduler_;
  NextHopPermits next_hop_entry_;
  NoticeWriter notices_;
  OutcomeWriter outcomes_;
  std::shared_ptr<Recorder> recorder_;
  std::shared_ptr<LeaderLease> lease_;
  Random random_;
  struct HandingOver {
    NodeId target;
    absl::Duration asked;  // Clock::SinceBoot().
    bool transferred = false;
  };
  std::optional<HandingOver> hand_over_;
  std::optional<HandingOver> handed_over_;  // The one under way when leadership ended, last.
  SuppressionSweep suppressions_;
  mutable UnitViews views_;
  RetrySweep retries_{options_.node};
  bool leads_ = false;
  uint64_t leadership_ = 0;  // How many this life has seen begin.
  bool draining_ = false;
  bool waking_ = false;
  bool has_minimum_level_ = false;
  bool was_passive_ = false;  // At the last tick.
  uint64_t policy_version_ = 0;
  // When they were looked at last, with the count of changes to limits.
  std::pair<std::shared_ptr<const Pauses>, uint64_t> pauses_;
  std::shared_ptr<const HostedDomains> hosted_domains_;
  uint32_t state_version_ = kFirstFeatureLevel;  // When it was read last.
  absl::Duration next_raise_;                    // Clock::SinceBoot().
  // Attempts of this life, from grant to recorded outcome, by attempt id.
  AttemptsUnderWay under_way_;
  SplitUnits split_units_;
  SenderRetry sender_retry_;
  // Granted, and to be held instead of attempted, by attempt id.
  std::map<uint64_t, queue::UnitKey> quarantined_;
  // The attempt that was made alone, while its outcome is recorded. It is still in suspects_gate.
  std::optional<uint64_t> suspect_;
  // Granted, attempted in vain, and waiting for their content.
  UnreadableUnits unreadable_;
  MessageHolds holds_;
  InDoubt in_doubt_;
  NotedAttempts noted_;
  // Clock::SinceBoot(), so that a wall clock that is set back stops nothing.
  absl::Duration next_sweep_;
  absl::Duration next_stale_sweep_;
};

}  // namespace holdfast::node
