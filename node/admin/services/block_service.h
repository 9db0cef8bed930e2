// node/admin/services/block_service.h
// The admin service for clients that are throttled after failed authentication
// (node/security/auth/auth_throttle.h, LoginBlocks in proto/users.proto).
// Threads: called on gRPC's threads. Lifetime: everything in Parts outlives it.
#pragma once

#include <memory>

#include "base/clock.h"
#include "node/replication/control/records.h"
#include "node/security/auth/auth_throttle.h"

namespace grpc {
class Service;
}

namespace holdfast::node {

struct BlockServiceParts {
  const RecordHolder& records;
  AuthThrottle& guard;
  const Clock& clock;
};

std::unique_ptr<grpc::Service> MakeBlockService(const BlockServiceParts& parts);

}  // namespace holdfast::node
