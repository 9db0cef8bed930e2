// NodeSim with an IP pool: most mail leaves through a tunnel to another node.
#include "base/text.h"
#include "node/config/stream_settings.h"
#include "tests/sim/node_sim.h"

namespace holdfast::raft_test {

void NodeSim::BeginPools() {
  cluster_->pools = true;
  cluster_->on_tunnel = [this] { ++spoiled_.tunnels; };
  loop_.After(absl::Milliseconds(200), [this] {
    HostNode& host = AnyNode();
    if (!host.running() || host.stopping() || host.dying()) return BeginPools();
    auto& node = static_cast<MailNode&>(host.inside());
    if (!node.level().HasMinimum()) return BeginPools();
    if (node::FindStream(node.state().policy.Current()->settings(), kPooledStream)) return;
    pool_policy_ = format(
        "streams {{ name: \"{}\" kind: TRANSACTIONAL pool: \"all\" }}\npools {{ name: \"all\"",
        kPooledStream);
    for (const NodeId voter : voters_) {
      pool_policy_ +=
          format(" addresses {{ ip: \"192.0.2.{0}\" ehlo_name: \"m{0}.test\" }}", voter.value());
    }
    pool_policy_ += " }\n";
    node.ApplyPolicy(DrawPolicy() + pool_policy_);
    host.AfterCall();
    BeginPools();
  });
}

}  // namespace holdfast::raft_test
