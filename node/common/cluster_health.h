// node/common/cluster_health.h
// Whether a cluster can do without a node, by one node's view of it. The node and
// the command line apply the same rules.
// Threads: pure.
#pragma once

#include <cstdint>
#include <string>

#include "proto/admin.pb.h"

namespace holdfast::node {

// The feature level from which a replicated lock allows only one restart at a time.
inline constexpr uint32_t kRestartLockLevel = 3;

// Whether the member responds and makes progress.
bool Replicates(const admin::ClusterMember& member);

// Further failures that leave the group a quorum; negative if it has none, or no reachable leader.
// The failure of a member with a damaged store is expected, and is deducted.
int SpareVoters(const admin::ClusterGroup& group);

// Why the cluster is degraded; empty if it is healthy. The state of node `spared` is ignored; 0: of
// none. Its damaged store still counts, because it may not start again.
std::string ClusterProblem(const admin::ClusterStatusResponse& cluster, uint64_t spared);

// Why a healthy cluster would refuse mail while `node` is down; empty if it would not.
std::string WhyIndispensable(const admin::ClusterStatusResponse& cluster, uint64_t node);

// `node` is a voter of every group, and its log is close to each leader's.
bool HasCaughtUp(const admin::ClusterStatusResponse& cluster, uint64_t node);

}  // namespace holdfast::node
