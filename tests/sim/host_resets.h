// tests/sim/host_resets.h
// HostResets resets the connections of a leader that keeps running, as a firewall does. To the
// other nodes that looks like a crash. New connections succeed at once or are refused for a while.
// Threads: one. Lifetime: outlives the nodes. It has its own random generator, like HostAim.
#pragma once

#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "tests/sim/host_network.h"

namespace holdfast::raft_test {

// Whether a seed has resets, if the options do not say.
inline bool HasResetsBySeed(uint64_t seed) { return seed >= 1000 && seed % 2 == 1; }

class HostResets {
 public:
  struct Cluster {
    const std::vector<std::unique_ptr<HostNode>>& nodes;
    HostNetwork& network;
    std::function<bool()> is_over;
    // Called repeatedly around a reset, to make the leader depend on its lease.
    std::function<void(HostNode&, GroupId)> use_lease = [](HostNode&, GroupId) {};
  };

  HostResets(const SimShared& shared, uint64_t seed, Cluster cluster)
      : shared_(shared), rng_(seed ^ 0x726573657473), cluster_(std::move(cluster)) {}

  void Begin();

 private:
  void ChooseLeader();
  void Reset(NodeId leader);

  const SimShared shared_;
  Random rng_;
  const Cluster cluster_;
};

}  // namespace holdfast::raft_test
