// node/admin/services/api_key_service.h
// The admin service for keys of the HTTP API (ApiKeys in proto/users.proto).
// Threads:  called on gRPC's threads, which wait here.
// Lifetime: everything in Parts outlives it.
#pragma once

#include <functional>
#include <memory>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "node/replication/control/feature_level.h"
#include "node/replication/env/node_env.h"
#include "node/replication/records/record_store.h"

namespace grpc {
class Service;
}

namespace holdfast::node {

struct ApiKeyServiceParts : NodeEnv {
  RecordStore& record_store;
  std::function<bool()> lacks_port;  // No member serves the HTTP API.
};

std::unique_ptr<grpc::Service> MakeApiKeyService(const ApiKeyServiceParts& parts);

// The edits that remove all keys of a user.
std::vector<RecordEdit> ApiKeyRemovals(const RecordSnapshot& records, std::string_view user);

}  // namespace holdfast::node
