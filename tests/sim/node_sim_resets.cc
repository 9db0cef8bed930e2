// NodeSim with fast failover: live leaders' connections are reset, and notes survive most crashes.
#include "tests/sim/node_sim.h"

namespace holdfast::raft_test {

void NodeSim::DrawResets() {
  if (partial_kind_ != PartialKind::kNone) return;
  if (!options_.only_resets && !options_.resets.value_or(HasResetsBySeed(options_.seed))) return;
  HostResets::Cluster cluster{nodes_, *network_, [this] { return healing_; }};
  if (options_.only_resets) {
    remotes_->Heal();
    remotes_->CheckShortMail();
    // An intent from a clock that is ahead would wait longer.
    const absl::Time now = nodes_.front()->clock().Now();
    for (const auto& node : nodes_) node->JumpClock(now - node->clock().Now());
    clients_->weather().pause_max = absl::Milliseconds(250);
    clients_->weather().large_max = 0;
    // Attempts on open connections commit their intents, and reach their dots late in the lease.
    cluster.use_lease = [this](HostNode&, GroupId) {
      remotes_->SlowDown(absl::Milliseconds(900));
      loop_.After(absl::Milliseconds(600), [this] { remotes_->SlowDown(absl::Milliseconds(20)); });
    };
  }
  resets_ = std::make_unique<HostResets>(Shared(), options_.seed, cluster);
  cluster_->has_dot_notes = true;
}

}  // namespace holdfast::raft_test
