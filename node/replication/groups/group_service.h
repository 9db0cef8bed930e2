// node/replication/groups/group_service.h
// Serves other nodes' proposals and read index requests for the groups that this node leads
// (proto/peer_call.proto). Mail from a node whose link with the leader is broken is passed on.
//
// Threads:  ServeGroups() once, before the gate is opened; calls come on the transport's threads.
// Lifetime: the groups, the guard and the heartbeats outlive the transport's Stop().
// Limits:   the transport bounds calls and their bytes (raft/transport/grpc_served_calls.h).
// Errors:   kInvalidArgument for a command that this node could not apply: once committed it would
//           end every node.
#pragma once

#include "node/replication/groups/groups.h"
#include "node/replication/groups/proposal_guard.h"
#include "node/replication/peers/beat_table.h"
#include "node/replication/peers/peer_gate.h"

namespace holdfast::node {

void ServeGroups(Groups& groups, const ProposalGuard& guard, const BeatTable& beats,
                 PeerGate& gate);

}  // namespace holdfast::node
