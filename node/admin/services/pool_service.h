// node/admin/services/pool_service.h
// The admin socket's service for IP pools (proto/pools.proto).
// Threads:  called on gRPC's threads. Lifetime: everything in Parts outlives it.
#pragma once

#include <memory>

#include "node/replication/env/node_env.h"

namespace grpc {
class Service;
}

namespace holdfast {
class Clock;
}

namespace holdfast::node {

class Groups;
class PolicyHolder;
class QueueGroups;

struct PoolServiceParts : NodeEnv {
  QueueGroups& queues;
};

std::unique_ptr<grpc::Service> MakePoolService(const PoolServiceParts& parts);

}  // namespace holdfast::node
