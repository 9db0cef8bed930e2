#include "tests/sim/host_resets.h"

namespace holdfast::raft_test {

void HostResets::Begin() {
  shared_.loop.After(absl::Milliseconds(rng_.Between(100, 5000)), [this] {
    if (cluster_.is_over()) return;
    ResetLeader();
    Begin();
  });
}

void HostResets::ResetLeader() {
  std::vector<NodeId> leaders;
  for (const auto& node : cluster_.nodes) {
    if (!node->running()) continue;
    for (const raft::GroupStatus& status : node->host().Statuses()) {
      if (status.leading) leaders.push_back(node->id());
    }
  }
  if (leaders.empty()) return;
  const NodeId leader = leaders[rng_.Below(leaders.size())];
  const uint64_t refused_ms = rng_.OneIn(4) ? 0 : rng_.Between(20, 2500);
  for (const auto& node : cluster_.nodes) {
    if (node->id() == leader || rng_.OneIn(8)) continue;
    shared_.trace.Note("resets", {leader.value(), node->id().value(), refused_ms});
    cluster_.network.Reset(leader, node->id(), absl::Milliseconds(refused_ms));
  }
}

}  // namespace holdfast::raft_test
