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

  // Call at least once a minute, and before Fill().
  void Sample(const admin::ClusterStatusResponse& cluster, absl::Duration now);
  // The newest sample lacks a node that was silent.
  bool incomplete() const { return incomplete_; }

  // From the oldest sample to `now`, rounded up to whole seconds.
  absl::Duration Window(absl::Duration now) const;
  // Sets the rates of the nodes that `response` already has.
  void Fill(const admin::ClusterStatusResponse& cluster, absl::Duration now,
            admin::OverviewResponse* response) const;

 private:
  struct Counters {
    int64_t started = 0;  // Identifies the run of the node, in which counters only grow.
    uint64_t accepted = 0;
    uint64_t delivered = 0;
  };
  struct Snapshot {
    absl::Duration at;
    std::map<uint64_t, Counters> nodes;
  };

  std::deque<Snapshot> samples_;  // The oldest first.
  bool incomplete_ = true;
};

}  // namespace holdfast::node
