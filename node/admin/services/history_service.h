// node/admin/services/history_service.h
// The admin service for message history and events (proto/history.proto).
// Threads:  called on gRPC's threads, which wait here. Lifetime: everything given outlives it.
// Limits:   a trace searches for kSearchTime and then returns a page token.
#pragma once

#include <memory>

#include "base/clock.h"
#include "node/replication/control/policy.h"
#include "node/replication/env/node_env.h"
#include "node/replication/groups/fresh_rows.h"
#include "node/runtime/history/history.h"
#include "node/runtime/history/rejection_log.h"

namespace grpc {
class Service;
}

namespace holdfast::node {

struct HistoryServiceParts : NodeEnv {
  History* history = nullptr;  // Null: it is switched off here.
  FreshRows fresh;
  RejectionLog* rejections = nullptr;  // Null like `history`.
};

std::unique_ptr<grpc::Service> MakeHistoryService(HistoryServiceParts parts);

}  // namespace holdfast::node
