// node/admin/services/webhook_service.h
// The admin service for webhooks (proto/webhook.proto). Only operators reach it, so a user of the
// API cannot make a node connect to an address of its choice.
// Threads: called on gRPC's threads, which wait here. Lifetime: everything given outlives it.
#pragma once

#include <cstdint>
#include <memory>

#include "base/clock.h"
#include "node/replication/control/feature_level.h"
#include "node/replication/control/policy.h"
#include "node/replication/env/node_env.h"
#include "node/replication/groups/groups.h"
#include "node/replication/records/record_store.h"

namespace grpc {
class Service;
}

namespace holdfast::node {

class History;

struct WebhookServiceParts : NodeEnv {
  RecordStore& record_store;
  const History* history = nullptr;  // Null if it is disabled.
};

std::unique_ptr<grpc::Service> MakeWebhookService(const WebhookServiceParts& parts);

}  // namespace holdfast::node
