// node/admin/core/admin_call.h
// Shared by all admin services: the caller's identity, the deadline and the conversion of the
// result. Include it only from those services, because it needs gRPC's headers.
// Threads: functions of their arguments.
#pragma once

#include <absl/status/status.h>
#include <google/protobuf/message.h>
#include <grpcpp/grpcpp.h>

#include "node/admin/core/admin_backend.h"
#include "proto/access.pb.h"

namespace holdfast::node {

inline constexpr absl::Duration kAdminCallTimeoutDefault = absl::Seconds(30);
inline constexpr absl::Duration kAdminCallTimeoutMax = absl::Minutes(5);

// A call without a deadline gets kAdminCallTimeoutDefault; none gets more than
// kAdminCallTimeoutMax.
absl::Duration TimeLeft(const grpc::ServerContextBase& context);
// A call that is already cancelled has no time left.
AdminCall CallOf(const grpc::ServerContext& context);
// For methods in which the required role depends on the request. MEMBER on the Unix socket.
admin::AccessRole RoleOf(const grpc::ServerContext& context);

grpc::Status ToGrpc(const absl::Status& status);
// Also replaces invalid UTF-8 in the response, which would make all of it unreadable.
grpc::Status Answer(const absl::Status& status, google::protobuf::Message* response);

}  // namespace holdfast::node
