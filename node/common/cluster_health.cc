#include "node/common/cluster_health.h"

#include <algorithm>

#include "base/text.h"

namespace holdfast::node {
namespace {

// Under load a follower is always a few entries behind.
constexpr uint64_t kEntriesBehindMax = 1000;

bool IsCurrent(const admin::ClusterMember& member) {
  return Replicates(member) && member.entries_behind() <= kEntriesBehindMax;
}

std::string NodeProblem(const admin::ClusterNode& node) {
  if (!node.diverged_node_ids().empty()) {
    return format("and node {} have different histories", node.diverged_node_ids(0));
  }
  if (node.stalled()) return "has stalled replication";
  if (node.state() == admin::UP) return "";
  if (node.state() == admin::SILENT) return "is unreachable";
  if (node.state() == admin::DRAINING) return "is drained";
  if (!node.store_only()) return format("refuses mail: {}", node.not_ready_reason());
  if (node.clock_off()) return "has a wrong clock";
  return node.disk_free_bytes() < node.disk_reserve_bytes() ? "has a full disk" : "";
}

}  // namespace

bool Replicates(const admin::ClusterMember& member) { return member.active() && !member.stalled(); }

int SpareVoters(const admin::ClusterGroup& group) {
  int voters = 0;
  int working = 0;
  int damaged = 0;
  for (const admin::ClusterMember& member : group.members()) {
    if (member.learner()) continue;
    ++voters;
    working += Replicates(member) ? 1 : 0;
    damaged += Replicates(member) && member.store_damaged() ? 1 : 0;
  }
  const int spare = working - (voters / 2 + 1);
  return spare < 0 ? spare : std::max(spare - damaged, 0);
}

std::string ClusterProblem(const admin::ClusterStatusResponse& cluster, uint64_t spared) {
  for (const admin::ClusterNode& node : cluster.nodes()) {
    if (node.store_damaged()) return format("node {} has a damaged store", node.node_id());
    const std::string problem = NodeProblem(node);
    if (node.node_id() == spared || problem.empty()) continue;
    return format("node {} {}", node.node_id(), problem);
  }
  for (const admin::ClusterGroup& group : cluster.groups()) {
    if (group.leader_node_id() == 0) return format("group {} has no leader", group.group());
    for (const admin::ClusterMember& member : group.members()) {
      if (member.node_id() == spared || IsCurrent(member)) continue;
      return format("node {} is behind in group {}", member.node_id(), group.group());
    }
  }
  return "";
}

std::string WhyIndispensable(const admin::ClusterStatusResponse& cluster, uint64_t node) {
  for (const admin::ClusterGroup& group : cluster.groups()) {
    size_t voters = 0;
    size_t others = 0;
    for (const admin::ClusterMember& member : group.members()) {
      if (member.learner()) continue;
      ++voters;
      if (member.node_id() != node) ++others;
    }
    if (voters > 0 && others * 2 <= voters) {
      return format("group {} has no quorum without node {}", group.group(), node);
    }
  }
  const bool another_accepts = std::ranges::any_of(cluster.nodes(), [node](const auto& other) {
    return other.node_id() != node && !other.store_only();
  });
  return another_accepts ? "" : format("node {} is the only one that accepts mail", node);
}

bool HasCaughtUp(const admin::ClusterStatusResponse& cluster, uint64_t node) {
  const auto votes_in = [node](const admin::ClusterGroup& group) {
    return std::ranges::any_of(group.members(), [node](const admin::ClusterMember& member) {
      return member.node_id() == node && !member.learner() && IsCurrent(member);
    });
  };
  return !cluster.groups().empty() && std::ranges::all_of(cluster.groups(), votes_in);
}

}  // namespace holdfast::node
