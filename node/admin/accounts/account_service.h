// node/admin/accounts/account_service.h
// The admin service for administrators' accounts (Accounts of proto/accounts.proto).
// Threads:  gRPC's.
// Lifetime: everything in the parts outlives the service.
#pragma once

#include <grpcpp/impl/service_type.h>

#include <functional>
#include <memory>

#include "node/admin/accounts/console_links.h"
#include "node/replication/env/node_env.h"
#include "node/replication/peers/peer_room.h"
#include "node/replication/records/record_store.h"

namespace holdfast::node {

struct AccountServiceParts : NodeEnv {
  RecordStore& record_store;
  PeerRoom& room;
  ConsoleAddresses addresses;
  std::function<bool()> requires_totp;
};

std::unique_ptr<grpc::Service> MakeAccountService(AccountServiceParts parts);

}  // namespace holdfast::node
