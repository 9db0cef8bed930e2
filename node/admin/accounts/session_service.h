// node/admin/accounts/session_service.h
// The admin service for logins to the console (Sessions of proto/accounts.proto).
// Threads:  gRPC's.
// Lifetime: everything in the parts outlives the service.
#pragma once

#include <grpcpp/impl/service_type.h>

#include <functional>
#include <memory>
#include <string>

#include "node/admin/accounts/console_links.h"
#include "node/admin/accounts/sessions.h"
#include "node/admin/core/admin_tcp.h"
#include "node/security/auth/auth_throttle.h"

namespace holdfast::node {

struct SessionServiceParts {
  std::shared_ptr<ConsoleSessions> sessions;
  RecordStore& records;
  AuthThrottle& throttle;
  const Clock& clock;
  ConsoleAddresses addresses;
  CallAuthorizer authorize;                      // That of the TCP port.
  std::function<std::string()> own_console_url;  // For login links, which work on one node only.
};

std::unique_ptr<grpc::Service> MakeSessionService(SessionServiceParts parts);

}  // namespace holdfast::node
