// node/admin/services/dkim_service.h
// The admin socket's service for DKIM keys (proto/dkim.proto).
// Threads:  called on gRPC's threads, which wait here. Lifetime: everything in Parts outlives it.
// Limits:   one call creates kKeysPerCall keys, and imports or checks kDkimPerCallMax.
#pragma once

#include <memory>

#include "base/clock.h"
#include "node/replication/records/record_store.h"
#include "node/security/dkim/dkim_watch.h"

namespace grpc {
class Service;
}

namespace holdfast::node {

struct DkimServiceParts {
  RecordStore& records;
  DkimWatch& watch;
  const Clock& clock;
};

std::unique_ptr<grpc::Service> MakeDkimService(const DkimServiceParts& parts);

}  // namespace holdfast::node
