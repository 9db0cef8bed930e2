// node/admin/maintenance/revocation_service.h
// The Revocations service of proto/maintenance.proto. node/admin/core/access_rules.h enforces them.
// Threads: called on gRPC's threads, which wait here. Lifetime: the arguments outlive it.
#pragma once

#include <memory>

#include "node/replication/control/feature_level.h"
#include "node/replication/records/record_store.h"

namespace grpc {
class Service;
}

namespace holdfast::node {

std::unique_ptr<grpc::Service> MakeRevocationService(RecordStore& records);

}  // namespace holdfast::node
