#include "ops/cli/output/fault_tolerance.h"

#include <algorithm>
#include <optional>
#include <set>

#include "base/text.h"
#include "node/common/cluster_health.h"
#include "proto/admin.pb.h"

namespace holdfast::cli {
namespace {

struct Votes {
  int all = 0;
  int spare = 0;
};

std::string NodesText(const std::set<uint64_t>& nodes) {
  std::string text = nodes.size() == 1 ? "node " : "nodes ";
  for (const uint64_t node : nodes)
    text += format("{}{}", node == *nodes.begin() ? "" : ", ", node);
  return text;
}

std::string LeaderlessText(const admin::ClusterStatusResponse& status, uint32_t group) {
  const auto all = status.nodes_size();
  const auto reachable =
      std::count_if(status.nodes().begin(), status.nodes().end(),
                    [](const auto& node) { return node.state() != admin::SILENT; });
  if (all > 0 && 2 * reachable <= all) {
    return format("No quorum: {} of {} nodes {} reachable. All mail is refused.", reachable, all,
                  reachable == 1 ? "is" : "are");
  }
  if (std::string loss = node::QuorumLoss(status); !loss.empty()) return loss;
  if (group == 0) return "the control group has no leader; the configuration cannot be changed";
  return format("group {} has no leader; its mail is delayed", group);
}

}  // namespace

std::string DescribeFaultTolerance(const admin::ClusterStatusResponse& status) {
  std::optional<Votes> least;
  std::set<uint64_t> away;
  std::set<uint64_t> learners;
  for (const admin::ClusterGroup& group : status.groups()) {
    Votes votes{.spare = node::SpareVoters(group)};
    for (const admin::ClusterMember& member : group.members()) {
      if (member.learner()) {
        learners.insert(member.node_id());
        continue;
      }
      ++votes.all;
      if (!node::Replicates(member)) away.insert(member.node_id());
    }
    // Members are reported by the leader.
    if (votes.all == 0) return LeaderlessText(status, group.group());
    if (!least || votes.spare < least->spare) least = votes;
  }
  if (!least) return "this node has not joined a cluster yet";
  std::string text;
  const node::FaultTolerance tolerance = node::FaultToleranceOf(status);
  if (tolerance.failures > 0) {
    text = format("tolerates the failure of {} of {} nodes", tolerance.failures, least->all);
  } else if (least->all > 1 && least->spare > tolerance.failures) {
    text = format("{}: {}",
                  tolerance.failures < 0 ? "mail has stopped" : "tolerates no further failure",
                  tolerance.LimitText());
  } else if (least->spare < 0) {
    text = format("a group cannot commit mail until {} {} back", NodesText(away),
                  away.size() == 1 ? "is" : "are");
  } else if (least->all == 1) {
    text = "single node: no mail is accepted while it is down";
  } else if (std::ranges::any_of(status.nodes(), &admin::ClusterNode::store_damaged)) {
    text = "tolerates no further failure while a node has a damaged store";
  } else if (away.empty()) {
    text = format("tolerates no failure: all {} nodes must be up", least->all);
  } else {
    text = format("tolerates no further failure until {} {} back", NodesText(away),
                  away.size() == 1 ? "is" : "are");
  }
  if (learners.empty()) return text;
  return format("{}; {} {} and {} not vote yet", text, NodesText(learners),
                learners.size() == 1 ? "is a learner" : "are learners",
                learners.size() == 1 ? "does" : "do");
}

}  // namespace holdfast::cli
