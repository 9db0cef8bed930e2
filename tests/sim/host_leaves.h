// tests/sim/host_leaves.h
// HostLeaves makes voters leave the term of a leader that they have lost, as nodes do when they
// check for duplicate submissions. Once these voters are a quorum, the previous leader
// must commit nothing beyond what their logs held: HostChecker::OnLeft().
// Threads: one. Lifetime: outlives the nodes. It has its own random generator, like HostAim.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "raft/host/left_term.h"
#include "tests/sim/host_node.h"

namespace holdfast::raft_test {

class HostLeaves {
 public:
  struct Cluster {
    const std::vector<std::unique_ptr<HostNode>>& nodes;
    uint32_t queue_groups = 1;
    std::function<bool()> is_over;
  };

  HostLeaves(const SimShared& shared, uint64_t seed, Cluster cluster)
      : shared_(shared), rng_(seed), cluster_(std::move(cluster)) {}

  void Begin();
  // Terms that enough voters have left.
  uint64_t left() const { return left_; }

 private:
  // The answers from one round of asking all voters.
  struct Round {
    GroupId group;
    std::map<NodeId, raft::LeftTerm> left;
  };
  void AskAll(GroupId group);
  void Take(const std::shared_ptr<Round>& round, HostNode& node, const raft::LeftTerm& left);

  const SimShared shared_;
  Random rng_;
  const Cluster cluster_;
  uint64_t left_ = 0;
};

}  // namespace holdfast::raft_test
