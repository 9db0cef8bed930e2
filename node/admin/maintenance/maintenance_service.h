// node/admin/maintenance/maintenance_service.h
// The Maintenance service of proto/maintenance.proto. It never installs software. It also has the
// node rebuilt when its scrub finds a file that cannot be repaired, and runs the duties of
// member_duty.h and peer_address_duty.h.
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
#include "node/replication/peers/peer_room.h"
#include "node/replication/peers/peers.h"
#include "node/replication/records/record_store.h"
#include "node/runtime/cluster/cluster_verbs.h"

namespace grpc {
class Service;
}

namespace holdfast::node {

class Scrubber;
class RebuildDuties;

struct MaintenanceParts : NodeEnv {
  const NodeSettings& settings;
  ClusterVerbs& cluster;
  RecordStore& record_store;
  std::string config_file;  // Empty: the node has none.
  // Makes the process stop and exit for a restart. Does not block.
  std::function<void()> restart;
  Scrubber& scrubber;
  const RebuildDuties& rebuilds;
  std::function<void()> reexecute;  // See NodeProcess.
  Context& blocking;                // For a duty that drains the node.
  PeerRoom& room;
  Context& member_context;  // Waits for DNS, connections and commits.
  std::string config_text;  // See NodeProcess, also for the next.
  std::function<bool()> has_started;
  Context& maintain_context;  // Waits for drains that other nodes have forwarded.
};

std::unique_ptr<grpc::Service> MakeMaintenanceService(MaintenanceParts parts);

}  // namespace holdfast::node
