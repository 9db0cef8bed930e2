// node/admin/overview/rejection_series.h
// The rejected mail of the whole cluster in Overview.Series: the sum of all nodes' RejectionCounts.
// Threads: thread-safe.
// Errors:  none. A node that does not answer, or began to count late, is named in the notes.
#pragma once

#include <absl/time/time.h>

#include <map>

#include "node/admin/overview/rejection_counts.h"
#include "node/replication/env/node_env.h"
#include "node/replication/peers/peer_gate.h"
#include "node/replication/peers/peers.h"
#include "proto/overview.pb.h"

namespace holdfast::node {

// `counts` outlives the gate's calls.
void ServeRejectionCounts(const RejectionCounts& counts, PeerGate& gate);

// Asks all nodes, for at most two seconds. `response` has its points already.
void AskForRejections(const NodeEnv& env, const RejectionCounts& own,
                      admin::SeriesResponse* response);

// The pure part of that.
void AddRejections(const std::map<NodeId, absl::StatusOr<peer_call::Answer>>& answers,
                   absl::Time now, admin::SeriesResponse* response);

}  // namespace holdfast::node
