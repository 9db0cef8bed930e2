#include "tests/sim/host_resets.h"

namespace holdfast::raft_test {

void HostResets::Begin() {
  shared_.loop.After(absl::Milliseconds(rng_.Between(300, 3000)), [this] {
    if (cluster_.is_over()) return;
    // Under the other faults, a leader's followers are seldom a connected quorum.
    if (!rng_.OneIn(4)) cluster_.network.Mend();
    ChooseLeader();
    Begin();
  });
}

void HostResets::ChooseLeader() {
  std::vector<std::pair<HostNode*, GroupId>> leaders;
  for (const auto& node : cluster_.nodes) {
    if (!node->running()) continue;
    for (const raft::GroupStatus& status : node->host().Statuses()) {
      if (status.leading) leaders.emplace_back(node.get(), status.group);
    }
  }
  if (leaders.empty()) return;
  const auto [node, group] = leaders[rng_.Below(leaders.size())];
  // Before the reset and after it.
  for (int ms = 0; ms < 600; ms += 40) {
    shared_.loop.After(absl::Milliseconds(ms), [this, node = node, group = group] {
      if (node->running() && !cluster_.is_over()) cluster_.use_lease(*node, group);
    });
  }
  shared_.loop.After(absl::Milliseconds(300), [this, leader = node->id()] { Reset(leader); });
}

void HostResets::Reset(NodeId leader) {
  if (cluster_.is_over()) return;
  const uint64_t refused_ms = rng_.OneIn(4) ? 0 : rng_.Between(20, 2500);
  for (const auto& node : cluster_.nodes) {
    if (node->id() == leader || rng_.OneIn(8)) continue;
    shared_.trace.Note("resets", {leader.value(), node->id().value(), refused_ms});
    cluster_.network.Reset(leader, node->id(), absl::Milliseconds(refused_ms));
  }
}

}  // namespace holdfast::raft_test
