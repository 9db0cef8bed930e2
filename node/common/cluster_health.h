// node/common/cluster_health.h
// Whether a cluster can do without a node, by one node's view of it. The node and
// the command line apply the same rules.
// Threads: pure.
#pragma once

#include <cstdint>
#include <string>

#include <absl/status/statusor.h>
#include <algorithm>
#include <string_view>
#include "proto/admin.pb.h"

namespace holdfast::node {

// The feature level from which a replicated lock allows only one restart at a time.
inline constexpr uint32_t kRestartLockLevel = 3;

// The token with which a node takes that lock when NodeMaintain restarts it.
inline std::string OwnRestartToken(uint64_t node) {
  return "restart of node " + std::to_string(node);
}

// Whether the member responds and makes progress.
bool Replicates(const admin::ClusterMember& member);

// Further failures that leave the group a quorum; negative if it has none, or no reachable leader.
// The failure of a member with a damaged store is expected, and is deducted.
int SpareVoters(const admin::ClusterGroup& group);

struct FaultTolerance {
  enum Limit : uint8_t { kVotes, kDisks, kAccepting, kDelivering, kLinks };
  // After the loss of any so many nodes, the rest can elect leaders, accept mail and deliver it.
  // -1: they cannot now.
  int failures = -1;
  Limit limit = kVotes;  // What the next failure would exhaust.
  int when_healthy = 0;  // `failures` if nothing were wrong.
  bool has_all_votes = true;

  bool is_critical() const { return failures < std::min(when_healthy, 1); }
  std::string_view LimitText() const;  // "too few nodes accept mail".
};

FaultTolerance FaultToleranceOf(const admin::ClusterStatusResponse& cluster);

// If too few nodes vote: a sentence that names the missing ones and the runbook. Otherwise empty.
std::string QuorumLoss(const admin::ClusterStatusResponse& cluster);

// A sentence if the cluster has a quorum only with `node`; otherwise empty.
std::string WarningAboutStop(const admin::ClusterStatusResponse& cluster, uint64_t node);

// Judges a command by the fault tolerance that it would leave. Returns a warning if that is lower,
// for a drain also WarningAboutStop(), and otherwise "". Without `force`, kFailedPrecondition if
// the command would stop mail, or remove or replace a healthy node while another is out.
enum class NodeCommand : uint8_t { kDrain, kRemove, kReplace, kRestart };
absl::StatusOr<std::string> JudgeNodeCommand(const admin::ClusterStatusResponse& cluster,
                                             NodeCommand command, uint64_t node, bool force);
// The fault tolerance that the command leaves; for a restart, while the node is down.
FaultTolerance FaultToleranceAfter(const admin::ClusterStatusResponse& cluster, NodeCommand command,
                                   uint64_t node);

// Why the cluster is degraded; empty if it is healthy. The state of node `spared` is ignored; 0: of
// none. Its damaged store still counts, because it may not start again.
std::string ClusterProblem(const admin::ClusterStatusResponse& cluster, uint64_t spared);

// Why a healthy cluster would refuse mail while `node` is down; empty if it would not.
std::string WhyIndispensable(const admin::ClusterStatusResponse& cluster, uint64_t node);

// `node` is a voter of every group, and its log is close to each leader's.
bool HasCaughtUp(const admin::ClusterStatusResponse& cluster, uint64_t node);

}  // namespace holdfast::node
