// node/admin/services/diagnostic_services.h
// The diagnostic services: routes and delays, message content, history and the audit log.
// Threads, lifetime: as those of the services; what Parts refers to outlives them.
#pragma once

#include <memory>
#include <vector>

#include "base/clock.h"
#include "base/context.h"
#include "node/admin/core/queue_handlers.h"
#include "node/config/node_settings.h"
#include "node/replication/control/feature_level.h"
#include "node/replication/control/policy.h"
#include "node/replication/env/node_env.h"
#include "node/replication/peers/peer_room.h"
#include "node/runtime/history/history.h"
#include "node/runtime/history/rejection_log.h"
#include "node/runtime/relay/relay.h"
#include "node/security/dkim/dkim_keys.h"
#include "raft/host/group_host.h"
#include "raft/storage/store.h"

namespace grpc {
class Service;
}

namespace holdfast::node {

class Forwarder;

struct DiagnosticParts : NodeEnv {
  const QueueHandlers& queue;
  Relay& relay;
  raft::GroupHost& host;
  const raft::Store& store;
  PeerRoom& room;
  Context& questions;  // See explain_service.h.
  DkimKeys& dkim;
  const NodeSettings& settings;
  const Forwarder& forwarder;
  History* history = nullptr;  // Null: it is switched off.
  RejectionLog* rejections = nullptr;
};

void AddDiagnosticServices(const DiagnosticParts& parts,
                           std::vector<std::unique_ptr<grpc::Service>>* services);

}  // namespace holdfast::node
