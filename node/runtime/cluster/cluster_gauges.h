// node/runtime/cluster/cluster_gauges.h
// Cluster health metrics: reachable nodes, groups without a leader, and failure tolerance. Each
// node reports its own view. A partitioned node sees the others as lost, so alerts follow the
// majority of the reports (ops/monitoring/alerts.yml).
// Threads:  thread-safe.
// Lifetime: whatever `read` uses outlives the registry's last Render().
#pragma once

#include <cstdint>
#include <functional>
#include <map>

#include "base/status.h"
#include "node/common/metrics.h"

namespace holdfast::admin {
class ClusterStatusResponse;
}

namespace holdfast::node {

struct ClusterCounts {
  // Voters including this node, and how many of them are reachable.
  uint32_t nodes = 0;
  uint32_t heard = 0;
  // The other nodes, and whether each is reachable.
  std::map<uint64_t, bool> others = {};
  uint32_t groups_without_leader = 0;
  // Further failures that all groups tolerate without losing their quorum.
  uint32_t may_fail = 0;
  // FaultTolerance::failures, but at least 0; and 1 if that is critical.
  uint32_t tolerated = 0;
  uint32_t critical = 0;
  // For each member, the log entries that it lacks, summed over the groups that have a leader.
  std::map<uint64_t, uint64_t> lag_entries = {};
  std::map<uint64_t, uint32_t> rebuild_steps = {};
  // For each node, whether it is running although a replica of it does not count towards
  // `may_fail`.
  std::map<uint64_t, bool> stalled = {};
  // Nodes whose history differs from this node's.
  uint32_t diverged = 0;
};

ClusterCounts CountCluster(const admin::ClusterStatusResponse& status);

void AddClusterGauges(MetricRegistry& registry,
                      std::function<absl::Status(admin::ClusterStatusResponse*)> read);

}  // namespace holdfast::node
