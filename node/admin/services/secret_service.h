// node/admin/services/secret_service.h
// The admin socket's service for secrets (proto/secrets.proto).
// Threads:  called on gRPC's threads, which wait here. Lifetime: everything in Parts outlives it.
#pragma once

#include <memory>

#include "base/clock.h"
#include "node/replication/control/policy.h"
#include "node/replication/peers/beat_table.h"
#include "node/replication/records/record_store.h"

namespace grpc {
class Service;
}

namespace holdfast::node {

struct SecretServiceParts {
  RecordStore& records;
  const PolicyHolder& policy;
  const BeatTable& beats;
  const Clock& clock;
};

std::unique_ptr<grpc::Service> MakeSecretService(const SecretServiceParts& parts);

}  // namespace holdfast::node
