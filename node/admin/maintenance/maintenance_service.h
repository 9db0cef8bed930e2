// node/admin/maintenance/maintenance_service.h
// The Maintenance service of proto/maintenance.proto. It never installs software.
// Threads: called on gRPC's threads, which wait here. Lifetime: the parts outlive it.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "base/clock.h"
#include "node/config/settings.h"
#include "node/replication/control/feature_level.h"
#include "node/replication/env/node_env.h"
#include "node/replication/groups/groups.h"
#include "node/replication/peers/peers.h"
#include "node/replication/records/record_store.h"
#include "node/runtime/cluster/cluster_verbs.h"

namespace grpc {
class Service;
}

namespace holdfast::node {

class Scrubber;

struct MaintenanceParts : NodeEnv {
  const NodeSettings& settings;
  ClusterVerbs& cluster;
  RecordStore& record_store;
  std::string config_file;  // Empty: the node has none.
  // Makes the process stop and exit for a restart. Does not block.
  std::function<void()> restart;
  Scrubber& scrubber;
};

std::unique_ptr<grpc::Service> MakeMaintenanceService(MaintenanceParts parts);

}  // namespace holdfast::node
