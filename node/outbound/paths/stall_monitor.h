// node/outbound/paths/stall_monitor.h
// StallMonitor moves mail away from a node whose attempts stall or break. It reports running and
// ended attempts to a StallCheck, runs its probes, and pauses the address that it blames.
// SourceAssignment then sends that mail through other nodes, and PauseTrials ends the pause.
//
// On a paused address, attempts that stall before their final dot are cancelled. Those past it go
// on, but return their permits. Mail that was deferred there without a reply is retried at once.
//
// Attempts that get no connection go to the ConnectFaultMonitor first, because it also finds a dead
// resolver.
//
// Threads:  owned by the apply context.
// Lifetime: everything in Parts outlives it. Stop the apply context and the io threads before
//           destroying it.
// Limits:   those of StallCheck and ExpiryGuard, and the constants below.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "node/outbound/delivery/attempt_runner.h"
#include "node/outbound/outcomes/outcome_rules.h"
#include "node/outbound/outcomes/pause_store.h"
#include "node/outbound/outcomes/recent_successes.h"
#include "node/outbound/paths/connect_fault_monitor.h"
#include "node/outbound/paths/expiry_guard.h"
#include "node/outbound/paths/source_assignment.h"
#include "node/outbound/paths/stall_check.h"
#include "queue/state/events.h"

namespace holdfast::node {

class StallMonitor {
 public:
  // Earlier ones wait for their next regular attempt.
  static constexpr size_t kDeferredMax = 10'000;
  static constexpr size_t kInDoubtMax = 100;

  struct Parts : NodeEnv {
    AttemptRunner& runner;
    SourceAssignment& sources;
    ConnectFaultMonitor& connect_faults;
    queue::AttemptPermits& permits;
    const NextHops& next_hops;
    RecentSuccesses& successes;
    std::function<void(GroupId, const std::set<std::string>& queue_ids)> retry;
    std::function<void(const AttemptTask&)> return_permits;
    std::function<void(const SlowAttempt&)> on_slow = nullptr;
  };
  explicit StallMonitor(const Parts& parts) : parts_(parts), pause_store_(parts) {}

  // For every attempt. Returns whether it failed on a paused address, and is to be repeated now.
  bool OnAttempt(const AttemptTask& task, const AttemptReport& report);
  // For the attempts of all nodes that have ended a recipient. `bytes`: the size of the message.
  void OnRecorded(const queue::AttemptRecorded& attempt, uint64_t bytes);
  // See ExpiryGuard::Judge().
  std::optional<ExpiryDelay> DelayExpiry(const AttemptTask& task, const AttemptVerdict& verdict);
  // Call at every tick of the node.
  static constexpr absl::Duration kTickInterval = absl::Seconds(1);
  void Tick();

 private:
  struct View;
  struct Deferred {
    PathKey key;
    GroupId group;
    std::string queue_id;
  };

  View ViewOf(const AttemptTask& task) const;
  void OnSlow(const SlowAttempt& slow);
  // Returns false if no other node can be compared.
  bool Suspect(const View& view, const AttemptStage& stage, const std::string& why,
               bool awaits_connect_check);
  // The attempt's source, and one witness for each other node; empty if either is missing.
  std::vector<Source> SourcesToCompare(const View& view, const AttemptStage& stage) const;
  absl::Time LastDelivery(const MailPath& path, const Source& source, const AttemptStage& stage,
                          uint64_t prompt_bytes) const;
  // False: a limit is reached.
  bool TryProbe(StallOrder order);
  void BeginPause(const StallFinding& finding);
  void RetryDeferred();
  void ReviewInDoubt();

  const Parts parts_;
  PauseStore pause_store_;
  StallCheck check_;
  std::vector<StallOrder> orders_;  // Waiting for permits.
  ExpiryGuard expiry_;
  std::deque<Deferred> deferred_;
  // Attempts that broke after their dot, until later deliveries can be compared with them.
  std::deque<SlowAttempt> in_doubt_;
  std::shared_ptr<const Pauses> pauses_;  // For which `deferred_` was searched.
};

}  // namespace holdfast::node
