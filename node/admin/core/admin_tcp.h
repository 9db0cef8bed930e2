// node/admin/core/admin_tcp.h
// The TCP port of the admin API: mutual TLS, and the authorization of each call.
// Each new connection uses the current TLS files, or the last usable ones.
// Threads: `authorize` is called on gRPC's threads and must not block.
// Errors:  kInvalidArgument: a TLS file cannot be read.
#pragma once

#include <functional>
#include <memory>
#include <string_view>

#include "base/status.h"
#include "node/admin/core/access_rules.h"
#include "node/config/settings.h"

namespace grpc {
class AuthContext;
class ServerBuilder;
namespace experimental {
class ServerInterceptorFactoryInterface;
}
}  // namespace grpc

namespace holdfast::node {

using CallAuthorizer = std::function<absl::Status(const AdminCaller&, std::string_view path)>;

AdminCaller CallerOf(const grpc::AuthContext& context);

// Asks `authorize` for each message of a stream, so that a revocation ends open streams.
std::unique_ptr<grpc::experimental::ServerInterceptorFactoryInterface> MakeStreamChecks(
    CallAuthorizer authorize);

// `authorize` is asked before a call is dispatched. `port` is set when the server starts.
absl::Status AddAdminTcpPort(const AdminTcpSettings& settings, const CallAuthorizer& authorize,
                             grpc::ServerBuilder& builder, int* port);

}  // namespace holdfast::node
