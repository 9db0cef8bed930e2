// node/runtime/cluster/replication_faults.h
// Combines what this node's Raft host and the status heartbeats say about stalled and divergent
// replicas. A leader sees a stall and its follower does not, and often only one of two nodes has
// the evidence of a divergence.
// Threads: pure functions.
#pragma once

#include <absl/time/time.h>

#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/strong_id.h"
#include "node/replication/peers/beat_table.h"
#include "proto/peer_call.pb.h"
#include "raft/host/group_status.h"

namespace holdfast::node {

// The heartbeats of the cluster's running members.
using CurrentBeats = std::map<NodeId, const peer_call::Beat*>;

// Those of `nodes` that arrived after `since`. The result points into `heard`.
CurrentBeats BeatsSince(const std::map<NodeId, HeardBeat>& heard, const std::vector<NodeId>& nodes,
                        absl::Duration since);

// The senders of `beats` that say that they cannot replicate, or are stalled voters according to a
// leader. `groups`: this node's replicas.
std::set<NodeId> StalledNodes(const std::vector<raft::GroupStatus>& groups,
                              const CurrentBeats& beats);
// The `members` whose history differs from that of `node`, according to either of the two.
std::set<NodeId> DivergedFrom(NodeId node, const std::vector<NodeId>& members,
                              const CurrentBeats& beats);

struct ReplicationFaults {
  // Why this node refuses mail and should lead nothing; empty if there is no reason.
  std::string refusal;
  // See NodeFacts::diverged_from.
  NodeId outvoted_by;
  // Only current members.
  raft::Divergences diverged;
};

ReplicationFaults FindReplicationFaults(NodeId self, const std::vector<NodeId>& peers,
                                        const raft::ReplicationHealth& own,
                                        const std::vector<raft::GroupStatus>& groups,
                                        const CurrentBeats& others);

}  // namespace holdfast::node
