#include "node/runtime/cluster/cluster_gauges.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "node/common/cluster_health.h"
#include "proto/admin.pb.h"

namespace holdfast::node {
namespace {

// Nodes that are not yet a voter of any group.
std::set<uint64_t> Learners(const admin::ClusterStatusResponse& status) {
  std::set<uint64_t> learners;
  std::set<uint64_t> voters;
  for (const admin::ClusterGroup& group : status.groups()) {
    for (const admin::ClusterMember& member : group.members()) {
      (member.learner() ? learners : voters).insert(member.node_id());
    }
  }
  for (const uint64_t node : voters) learners.erase(node);
  return learners;
}

// Also a node whose status heartbeats arrive while its Raft messages do not.
bool IsOutOfStep(const admin::ClusterStatusResponse& status, const admin::ClusterNode& node) {
  for (const admin::ClusterGroup& group : status.groups()) {
    for (const admin::ClusterMember& member : group.members()) {
      if (member.node_id() != node.node_id()) continue;
      if (member.stalled() || (!member.active() && node.state() != admin::SILENT)) return true;
    }
  }
  return node.stalled();
}

// The registry renders one scrape at a time, in the order of registration. So the first gauge takes
// the snapshot for all.
std::shared_ptr<const ClusterCounts> AddFirstClusterGauge(
    MetricRegistry& registry, std::function<absl::Status(admin::ClusterStatusResponse*)> read) {
  auto counts = std::make_shared<ClusterCounts>();
  registry.AddGaugeFunction("holdfast_nodes",
                            "Voting nodes in the cluster. Take the maximum over the nodes.",
                            [counts, read = std::move(read)] {
                              admin::ClusterStatusResponse status;
                              // A partial result is fine: only message counts may be missing.
                              (void)read(&status);
                              *counts = CountCluster(status);
                              return static_cast<double>(counts->nodes);
                            });
  return counts;
}

}  // namespace

ClusterCounts CountCluster(const admin::ClusterStatusResponse& status) {
  ClusterCounts counts;
  const std::set<uint64_t> learners = Learners(status);
  for (const admin::ClusterNode& node : status.nodes()) {
    if (node.node_id() == status.node_id()) counts.diverged = node.diverged_node_ids_size();
    counts.rebuild_steps[node.node_id()] = node.rebuild_steps_left();
    if (learners.contains(node.node_id())) continue;
    counts.stalled[node.node_id()] = IsOutOfStep(status, node);
    const bool heard = node.state() != admin::SILENT;
    ++counts.nodes;
    counts.heard += heard ? 1 : 0;
    if (node.node_id() != status.node_id()) counts.others[node.node_id()] = heard;
  }
  std::optional<uint32_t> may_fail;
  for (const admin::ClusterGroup& group : status.groups()) {
    if (group.members().empty()) ++counts.groups_without_leader;
    may_fail = std::min(may_fail.value_or(counts.nodes),
                        static_cast<uint32_t>(std::max(SpareVoters(group), 0)));
    for (const admin::ClusterMember& member : group.members()) {
      counts.lag_entries[member.node_id()] += member.entries_behind();
    }
  }
  counts.may_fail = may_fail.value_or(0);
  const FaultTolerance tolerance = FaultToleranceOf(status);
  counts.tolerated = static_cast<uint32_t>(std::max(tolerance.failures, 0));
  counts.critical = tolerance.is_critical() ? 1 : 0;
  return counts;
}

void AddClusterGauges(MetricRegistry& registry,
                      std::function<absl::Status(admin::ClusterStatusResponse*)> read) {
  const auto counts = AddFirstClusterGauge(registry, std::move(read));
  const auto add = [&](std::string_view name, std::string_view help, uint32_t ClusterCounts::* of) {
    registry.AddGaugeFunction(name, help,
                              [counts, of] { return static_cast<double>(*counts.*of); });
  };
  add("holdfast_nodes_heard",
      "Voting nodes that this node can reach, including itself. Take the maximum over the nodes.",
      &ClusterCounts::heard);
  add("holdfast_nodes_may_fail",
      "Further node failures that the cluster tolerates without losing its quorum. Take the "
      "maximum over the nodes.",
      &ClusterCounts::may_fail);
  add("holdfast_failures_tolerated",
      "Further node failures after which the cluster still accepts and delivers mail. Take the "
      "maximum over the nodes.",
      &ClusterCounts::tolerated);
  add("holdfast_redundancy_lost",
      "1 if mail has stopped, or if one more failure could stop it although the healthy cluster "
      "tolerates one. Take the minimum over the nodes.",
      &ClusterCounts::critical);
  add("holdfast_groups_without_leader",
      "Raft groups for which this node knows no leader; their mail is not delivered. Take the "
      "minimum over the nodes.",
      &ClusterCounts::groups_without_leader);
  add("holdfast_peers_diverged",
      "Nodes whose committed log entries contradict this node's. Take the maximum over the nodes.",
      &ClusterCounts::diverged);
  const auto add_by_node = [&](std::string_view name, std::string_view help, auto of) {
    registry.AddSeriesFunction(name, help, MetricKind::kGauge, [counts, of] {
      std::vector<MetricSample> samples;
      for (const auto& [node, value] : *counts.*of) {
        samples.push_back({{{"node", std::to_string(node)}}, static_cast<double>(value)});
      }
      return samples;
    });
  };
  add_by_node(
      "holdfast_peer_heard",
      "For each other node, 1 while this node receives its heartbeats. Take the average over the "
      "nodes: below 0.5, the cluster has lost that node.",
      &ClusterCounts::others);
  add_by_node("holdfast_replication_lag_entries",
              "For each node, the log entries that it lacks, summed over all groups. Take the "
              "maximum over the nodes.",
              &ClusterCounts::lag_entries);
  add_by_node("holdfast_rebuild_steps_left",
              "For each node, the steps that the rebuild of its store still needs; 0 if there is "
              "none. Take the maximum over the nodes.",
              &ClusterCounts::rebuild_steps);
  add_by_node("holdfast_replication_stalled",
              "For each node, 1 while it is running but its replication makes no progress. Take "
              "the maximum over the nodes.",
              &ClusterCounts::stalled);
}

}  // namespace holdfast::node
