// node/admin/maintenance/maintain_calls.h
// Carries NodeMaintain (proto/maintenance.proto) from the node that an operator has called to the
// node that the request names. The first authorizes the operator; the second checks and audits.
// Threads: any.
#pragma once

#include <functional>

#include "base/context.h"
#include "node/admin/core/admin_call.h"
#include "node/replication/env/node_env.h"
#include "node/replication/peers/peer_gate.h"
#include "proto/maintenance.pb.h"

namespace holdfast::node {

using MaintainHandler = std::function<absl::Status(
    const AdminCall&, const admin::NodeMaintainRequest&, admin::NodeMaintainResponse*)>;

// Runs `handler` in `context`, where it may block. The references outlive the transport.
void ServeMaintainCalls(PeerGate& gate, Context& context, const Clock& clock,
                        MaintainHandler handler);

// Blocks until the other node answers. kDeadlineExceeded: the outcome is unknown.
absl::Status ForwardMaintain(const NodeEnv& env, const AdminCall& call,
                             const admin::NodeMaintainRequest& request,
                             admin::NodeMaintainResponse* response);

}  // namespace holdfast::node
