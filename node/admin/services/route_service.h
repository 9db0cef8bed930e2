// node/admin/services/route_service.h
// The admin socket's service for routes (proto/routes.proto).
// Threads:  called on gRPC's threads, which wait here. Lifetime: everything in Parts outlives it.
#pragma once

#include <cstdint>
#include <memory>

#include "base/clock.h"
#include "node/replication/control/policy.h"
#include "node/replication/env/node_env.h"
#include "node/runtime/dispatch/queue_groups.h"

namespace grpc {
class Service;
}

namespace holdfast::node {

struct RouteServiceParts : NodeEnv {
  QueueGroups& queues;
};

std::unique_ptr<grpc::Service> MakeRouteService(const RouteServiceParts& parts);

}  // namespace holdfast::node
