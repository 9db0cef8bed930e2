// node/admin/overview/node_rates.h
// NodeRates turns the nodes' counters into rates. It also defines the window of all rates in the
// overview, so that the cluster's figures and those of its nodes agree.
// Threads: thread-compatible. All `now` are Clock::SinceBoot().
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <deque>
#include <map>

#include "proto/admin.pb.h"
#include "proto/overview.pb.h"

namespace holdfast::node {

class NodeRates {
 public:
  static constexpr absl::Duration kWindowMax = absl::Minutes(6);

  // Call every few seconds, and before Fill(). What a node counts between the last call and its
  // restart is missing from its rate.
  void Sample(const admin::ClusterStatusResponse& cluster, absl::Duration now);

  // From the oldest sample to `now`, rounded up to whole seconds.
  absl::Duration Window(absl::Duration now) const;
  // Sets the rates of the nodes that `response` already has, including those that are down now.
  void Fill(absl::Duration now, admin::OverviewResponse* response) const;

 private:
  struct Counters {
    uint64_t accepted = 0;
    uint64_t delivered = 0;
  };
  struct Progress {
    int64_t started = 0;  // Identifies the run of the node, in which counters only grow.
    Counters reported;    // In that run.
    Counters total;       // Since the first heartbeat that was sampled, across restarts.
  };
  struct Snapshot {
    absl::Duration at;
    std::map<uint64_t, Progress> nodes;
  };

  std::deque<Snapshot> samples_;  // The oldest first.
  std::map<uint64_t, Progress> latest_;
};

}  // namespace holdfast::node
