// NodeSim with fast failover: live leaders' connections are reset, and notes survive most crashes.
#include "tests/sim/node_sim.h"

namespace holdfast::raft_test {

void NodeSim::DrawResets() {
  if (partial_kind_ != PartialKind::kNone) return;
  if (!options_.only_resets && !options_.resets.value_or(HasResetsBySeed(options_.seed))) return;
  resets_ = std::make_unique<HostResets>(
      Shared(), options_.seed, HostResets::Cluster{nodes_, *network_, [this] { return healing_; }});
  cluster_->has_dot_notes = true;
  // These raise the level themselves.
  if (levels_ != nullptr || tables_ != nullptr || suppression_ != nullptr || options_.pools) return;
  cluster_->first_level = node::kBuildLevels.max;
}

}  // namespace holdfast::raft_test
