// node/admin/core/admin_rpc.h
// The gRPC service `Admin` (proto/admin.proto): status, cluster, queue and policy.
// Lifetime: `status`, `queue` and everything in `parts` outlive the service.
#pragma once

#include <memory>

#include "node/admin/core/admin_parts.h"
#include "node/admin/core/node_status.h"
#include "node/admin/core/queue_handlers.h"

namespace grpc {
class Service;
}

namespace holdfast::node {

std::unique_ptr<grpc::Service> MakeAdminRpc(const AdminParts& parts, const NodeStatus& status,
                                            const QueueHandlers& queue);

}  // namespace holdfast::node
