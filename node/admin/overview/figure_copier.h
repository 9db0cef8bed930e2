// node/admin/overview/figure_copier.h
// FigureCopier completes a node's traffic statistics from its peers. It asks each of them once
// after startup, and again whenever the node has missed events.
//
// Threads:  one. Lifetime: everything in Parts outlives it; a call to a peer may too.
// Errors:   a peer whose copy fails is asked again, at growing intervals.
#pragma once

#include <absl/time/time.h>

#include <map>
#include <optional>

#include "base/awaited.h"
#include "base/clock.h"
#include "node/admin/overview/traffic_stats.h"
#include "node/replication/control/feature_level.h"
#include "node/replication/peers/peer_gate.h"
#include "node/replication/peers/peers.h"
#include "proto/traffic_stats.pb.h"

namespace holdfast::node {

class FigureCopier {
 public:
  struct Parts {
    TrafficStats& stats;
    Peers& peers;
    const Clock& clock;
  };

  explicit FigureCopier(const Parts& parts) : parts_(parts) {}

  // Call about once a second, after TrafficStats::Recall(). Does not wait.
  void Tick();

 private:
  // Times are Clock::SinceBoot().
  struct Schedule {
    absl::Duration due;
    absl::Duration backoff;
  };
  struct Attempt {
    NodeId peer;
    absl::Duration begun;
    std::optional<Awaited<absl::StatusOr<peer_call::Answer>>> answer = {};
    std::optional<figures::SavedFigures> copy = std::nullopt;
  };

  TrafficStats::Merge Advance(absl::Duration now);

  const Parts parts_;
  uint64_t misses_ = 0;
  std::map<NodeId, Schedule> schedules_;
  std::optional<Attempt> attempt_;
};

// Answers the copiers of other nodes. `stats` outlives the transport's Stop().
void ServeFigures(const TrafficStats& stats, PeerGate& gate);

}  // namespace holdfast::node
