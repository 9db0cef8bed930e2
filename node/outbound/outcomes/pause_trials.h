// node/outbound/outcomes/pause_trials.h
// PauseTrials tests and ends the pauses that have a PauseTest, whoever began them.
//
// When a trial is due, the schedulers grant the paused mail again, and those attempts wait here.
// Each node that has some proposes the time of the next trial; the node whose change is applied
// lets one message through. A node with untried mail proposes first. A delivery ends the pause.
// Each node then starts with one attempt at a time, and adds one with each delivery.
//
// Mail outside the evidence (pause_evidence.h) gets a trial in every interval. Mail within it gets
// one in every second interval, and is postponed in between, so it takes no other mail's turn.
// Mail that resembles the evidence is postponed by seconds, so that its permits go to other mail.
// While an MX host defers our address, the intervals grow for all mail.
//
// The control group's leader also ends pauses that a new policy has made pointless.
//
// Threads:  owned by the apply context.
// Lifetime: everything given outlives it. Stop the apply context before destroying it.
// Limits:   waiting attempts hold their permits, for some seconds at most.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "node/outbound/delivery/attempt.h"
#include "node/outbound/limits/next_hops.h"
#include "node/outbound/outcomes/mail_path.h"
#include "node/outbound/outcomes/pause_store.h"

namespace holdfast::node {

class PauseTrials {
 public:
  static constexpr absl::Duration kIntervalMax = absl::Minutes(8);
  // After a trial that said nothing about the pause.
  static constexpr absl::Duration kRepeatAfter = kQuickTrialWait;
  static constexpr absl::Duration kRampTime = absl::Seconds(10);
  // Of one pause in a minute. Each costs a write; beyond that, such mail takes the trial.
  static constexpr size_t kPostponementsMax = 1000;

  PauseTrials(const NodeEnv& env, const NextHops& next_hops, PathLookup path_of)
      : env_(env), next_hops_(next_hops), path_of_(std::move(path_of)), pause_store_(env) {}

  // Calls `go` once, usually inside the call. The caller then checks the pauses as always, except
  // that tested ones do not stop a trial.
  void Await(const std::shared_ptr<AttemptTask>& task, std::function<void()> go);
  bool IsTrial(uint64_t attempt_id) const { return trials_.contains(attempt_id); }
  // For each attempt that has passed Await(), also if it was not sent.
  void OnDone(const AttemptTask& task, const AttemptReport& report);
  // An operator has asked for attempts at this destination, so its pauses are tested now.
  void Hasten(const std::string& destination);
  void Tick();

 private:
  struct Waiter {
    std::shared_ptr<AttemptTask> task;
    std::function<void()> go;
  };
  // The attempts that could be the next trial of one pause, the best first.
  struct Contest {
    PausedMail mail;
    std::multimap<uint32_t, Waiter> waiters;
    absl::Duration since;  // Clock::SinceBoot(), of the first waiter, and later of the answer.
    enum class Claim { kNone, kProposed, kWon, kLost } claim = Claim::kNone;
  };
  struct Ramp {
    absl::Duration until;  // Clock::SinceBoot().
    size_t window = 1;
    std::set<uint64_t> running;
    std::deque<Waiter> waiters;
  };

  // Returns whether the task gives way to mail that differs more from the evidence.
  bool Postpone(const Pause& pause, uint32_t differences, AttemptTask& task);
  void Compete(const Pause& pause, Waiter waiter);
  // Returns whether the contest is over. `pause` may be null.
  bool Advance(const Pause* pause, Contest& contest);
  void Finish(Contest contest);
  void AdvanceRamps();
  void Pass(const Pause& pause, const AttemptTask& task);
  void WritePassed(const Pauses& pauses);
  void Tidy(const PolicySnapshot& policy);

  const NodeEnv env_;
  const NextHops& next_hops_;
  const PathLookup path_of_;
  PauseStore pause_store_;
  // These three are by record name.
  std::map<std::string, Contest> contests_;
  std::map<std::string, Ramp> ramps_;
  std::map<std::string, Pause> passed_;    // Their end is not written yet.
  std::map<uint64_t, PausedMail> trials_;  // By attempt id.
  absl::Duration next_upkeep_;
  std::map<std::string, size_t> postponed_;  // By record name, until `next_count_`.
  absl::Duration next_count_;
  absl::Duration hastened_ = -absl::InfiniteDuration();
};

}  // namespace holdfast::node
