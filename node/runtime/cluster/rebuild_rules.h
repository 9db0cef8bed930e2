// node/runtime/cluster/rebuild_rules.h
// Decides whether the rebuild of a node's store may begin (docs/design/rebuild.md).
// Threads: pure.
#pragma once

#include <absl/time/time.h>

#include <map>
#include <set>
#include <vector>

#include "base/status.h"
#include "node/config/settings.h"
#include "node/replication/control/control_nodes.h"
#include "proto/peer_call.pb.h"

namespace holdfast::node {

// The node's previous process must have been silent for this long, so that a clone evicts nobody.
inline constexpr absl::Duration kSilenceBeforeRebuild = absl::Seconds(10);

struct RebuildFacts {
  NodeId node;
  std::vector<NodeRow> rows;
  std::set<NodeId> voters;                       // Of the control group.
  std::set<NodeId> members;                      // Of any group, or admitted. Without `node`.
  std::map<NodeId, peer_call::Fitness> running;  // By their current heartbeats.
  absl::Duration silence;  // Since any member has had a heartbeat from `node`.
  absl::Time now;
  bool is_dispensable = true;  // Each group has a leader, and two voters besides `node`.
};

// kFailedPrecondition: the node must be replaced. kPermissionDenied: the policy requires `holdfast
// node rebuild`. kAborted: the obstacle may end by itself.
absl::Status MayRebuild(const peer_call::Rebuild& request, const RebuildFacts& facts,
                        const PolicySettings& policy);

}  // namespace holdfast::node
