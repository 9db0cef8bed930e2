// node/admin/services/pause_service.h
// The admin socket's service for pauses (proto/pauses.proto). What they do:
// node/replication/control/pauses.h.
// Threads:  called on gRPC's threads, which wait here. Lifetime: everything given outlives it.
// Limits:   1,000 pauses, each of at most 30 days.
#pragma once

#include <memory>

#include "base/clock.h"
#include "node/replication/control/feature_level.h"
#include "node/replication/control/policy.h"
#include "node/replication/records/record_store.h"

namespace grpc {
class Service;
}

namespace holdfast::node {

class AutomaticActions;

std::unique_ptr<grpc::Service> MakePauseService(RecordStore& records, const PolicyHolder& policy,
                                                const Clock& clock, AutomaticActions& actions);

}  // namespace holdfast::node
