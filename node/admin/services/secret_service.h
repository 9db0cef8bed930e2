// node/admin/services/secret_service.h
// The admin socket's service for secrets (proto/secrets.proto).
// Threads:  called on gRPC's threads, which wait here. Lifetime: everything in Parts outlives it.
#pragma once

#include <memory>

#include "base/clock.h"
#include "node/replication/control/policy.h"
#include "node/replication/env/node_env.h"
#include "node/replication/peers/beat_table.h"
#include "node/replication/records/record_store.h"

namespace grpc {
class Service;
}

namespace holdfast::node {

struct SecretServiceParts : NodeEnv {
  RecordStore& record_store;
  const BeatTable& beats;
};

std::unique_ptr<grpc::Service> MakeSecretService(const SecretServiceParts& parts);

}  // namespace holdfast::node
