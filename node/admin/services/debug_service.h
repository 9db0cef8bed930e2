// node/admin/services/debug_service.h
// The admin service behind `holdfast debug` (proto/debug.proto). The node that is asked polls a
// watch on every node (node/common/dialogue_watches.h), so a slow viewer delays only the polls.
// Threads:  called on gRPC's threads, which wait here. Lifetime: everything given outlives it.
// Limits:   a call lasts at most ten minutes.
#pragma once

#include <memory>

#include "base/clock.h"
#include "node/common/dialogue_watches.h"
#include "node/replication/control/feature_level.h"
#include "node/replication/env/node_env.h"
#include "node/replication/groups/groups.h"
#include "node/replication/peers/peer_gate.h"
#include "node/replication/peers/peers.h"

namespace grpc {
class Service;
}

namespace holdfast::node {

struct DebugServiceParts : NodeEnv {
  DialogueWatches& watches;
};

// Also answers the polls of other nodes at `gate`.
std::unique_ptr<grpc::Service> MakeDebugService(const DebugServiceParts& parts, PeerGate& gate);

}  // namespace holdfast::node
