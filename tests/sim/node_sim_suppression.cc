// NodeSim with a bulk stream, whose mail is checked against the suppression table.
#include "base/text.h"
#include "node/config/stream_settings.h"
#include "node/replication/control/features.h"
#include "tests/sim/node_sim.h"

namespace holdfast::raft_test {

void NodeSim::BeginSuppression() {
  if (suppression_ == nullptr) {
    suppression_ = std::make_unique<MailSuppression>(
        MailSuppression::Parts{Shared(), nodes_, *cluster_, *clients_}, options_.seed,
        options_.suppression == NodeSimOptions::Suppression::kWrongStream);
  }
  loop_.After(absl::Milliseconds(200), [this] {
    HostNode& host = AnyNode();
    if (!host.running() || host.stopping() || host.dying()) return BeginSuppression();
    auto& node = static_cast<MailNode&>(host.inside());
    if (!node.level().HasMinimum()) return BeginSuppression();
    if (node::FindStream(node.state().policy.Current()->settings(), kPooledStream)) return;
    pool_policy_ = format("streams {{ name: \"{}\" kind: BULK }}\n", kPooledStream);
    node.ApplyPolicy(DrawPolicy() + pool_policy_);
    host.AfterCall();
    BeginSuppression();
  });
}

}  // namespace holdfast::raft_test
