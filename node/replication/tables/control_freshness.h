// node/replication/tables/control_freshness.h
// ControlFreshness finds out, without blocking, whether this node has applied everything that the
// control group has committed. It asks the leader for a read index and waits until that is applied
// here (Raft thesis, 6.4). A follower's own commit index would not do: it ends with its own log.
//
// Threads:  thread-safe. Callbacks run on any thread, or inside the call.
// Lifetime: what Parts refers to outlives Stop(). The destructor drops waiting callbacks.
// Limits:   one request to the leader at a time, and another if that is silent for half a second.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <functional>
#include <memory>

#include "base/status.h"
#include "node/replication/groups/fresh_rows.h"

namespace holdfast::node {

class ControlFreshness {
 public:
  struct Options {
    size_t waiting_max = 0;
    absl::Duration timeout;
    absl::Duration staleness_max;
  };

  ControlFreshness(const FreshRows::Parts& parts, const Options& options);
  ~ControlFreshness();

  // Calls `done` once, unless it is null. OK: all that was committed before is applied here.
  void Confirm(std::function<void(const absl::Status&)> done);
  // From now on Tick() confirms once a second, and Check() relies on that. False: it already did.
  bool StartPolling();
  absl::Status Check() const;
  // The latest Clock::SinceBoot() by which all that was committed is known to be applied here. An
  // answer counts even if it is too late for the call that asked for it.
  absl::Duration confirmed_at() const;

  void OnApplied(raft::LogIndex last);
  void Tick();
  void Stop();

 private:
  class Shared;
  const std::shared_ptr<Shared> shared_;  // Answers may arrive after the destructor.
};

}  // namespace holdfast::node
