// node/runtime/dispatch/attempt_judge.h
// AttemptJudge tells the holders of evidence about each attempt of this node, collects their facts,
// and calls Decide() (node/outbound/outcomes/outcome_rules.h).
//
//   AttemptFacts facts = judge.Observe(task, report);      // For every attempt.
//   verdict = judge.Judge(task, message, facts);           // If its outcome is recorded.
//
// Threads:  owned by the apply context.
// Lifetime: everything in Parts outlives it. Stop the apply context before destroying it.
#pragma once

#include "node/outbound/outcomes/outcome_rules.h"
#include "node/outbound/outcomes/pause_trials.h"
#include "node/outbound/outcomes/unproven_mail.h"
#include "node/outbound/outcomes/user_auto_suspend.h"
#include "node/outbound/outcomes/wide_refusals.h"
#include "node/outbound/paths/connect_fault_monitor.h"
#include "node/outbound/paths/failure_confirmation.h"
#include "node/outbound/paths/route_fallbacks.h"
#include "queue/queue_view.h"

namespace holdfast::node {

class OutageService;
class StallMonitor;
class SourceAssignment;

class AttemptJudge {
 public:
  struct Parts : NodeEnv {
    const NextHops& next_hops;
    RecentSuccesses& successes;
    SourceAssignment& sources;
    StallMonitor& stalls;
    ConnectFaultMonitor& connect_faults;
    RouteFallbacks& fallbacks;
    OutageService* outages = nullptr;  // May be null.
    std::function<void(GroupId, const std::set<std::string>& queue_ids)> retry = nullptr;
  };
  explicit AttemptJudge(const Parts& parts);

  // Just before a retry. A result takes the place of the attempt (UnprovenMail::Prepare).
  std::optional<AttemptReport> Prepare(AttemptTask& task, const queue::MessageView& message);
  // The result refers to `report`.
  AttemptFacts Observe(const AttemptTask& task, const AttemptReport& report);
  // `message` is from before the attempt.
  AttemptVerdict Judge(const AttemptTask& task, const queue::MessageView& message,
                       AttemptFacts facts);

  // For the attempts of all nodes, with the first recipient that each has ended.
  void OnRecorded(const queue::AttemptRecorded& attempt, const queue::RecipientFinal& recipient);
  // An operator has asked for an attempt, in a group that this node leads.
  void OnAsked(const queue::AttemptsAsked& asked);

  PathEvidence& evidence() { return evidence_; }
  UnprovenMail& unproven() { return unproven_; }
  FailureConfirmation& confirmation() { return confirmation_; }
  PauseTrials& trials() { return trials_; }
  RouteFallbacks& fallbacks() { return parts_.fallbacks; }

 private:
  void AddNodeFacts(const AttemptTask& task, const queue::MessageView& message,
                    AttemptFacts* facts);
  bool IsExpired(const AttemptTask& task, const queue::MessageView& message, absl::Time now) const;

  const Parts parts_;
  const PathLookup path_of_;
  PathEvidence evidence_;
  UnprovenMail unproven_{parts_.clock, evidence_};
  WideRefusals refusals_;
  PauseTrials trials_;
  UserAutoSuspend users_;
  FailureConfirmation confirmation_{parts_, parts_.connect_faults};
};

}  // namespace holdfast::node
