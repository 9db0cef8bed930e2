// node/admin/core/admin_call.h
// AdminCall is what a handler knows of the call that it serves: the caller, the deadline, and what
// its audit entry needs.
// Threads: a value, and functions of their arguments.
#pragma once

#include <absl/status/status.h>
#include <absl/time/time.h>

#include <string>

#include "proto/access.pb.h"

namespace grpc {
class ServerContext;
class ServerContextBase;
class Status;
}  // namespace grpc

namespace holdfast::node {

struct ChangeNote;

inline constexpr absl::Duration kAdminCallTimeoutDefault = absl::Seconds(30);
inline constexpr absl::Duration kAdminCallTimeoutMax = absl::Minutes(5);

struct AdminCall {
  // The caller: "local:alice" over the Unix socket, and the certificate's common name, as in
  // "tls:ops.example.com", over TCP. It is bounded and printable.
  std::string actor;
  absl::Time deadline;
  // The user of the process at the other end of the socket, as in "uid=0(root)". Empty over TCP.
  std::string uid = {};
  // MEMBER on the Unix socket.
  admin::AccessRole role = admin::MEMBER;
  // The method's `audit_action` option.
  std::string action = {};
  // The request's `reason`. Empty for a stream of requests.
  std::string reason = {};
  // Valid until the handler returns. Null if the call did not come through gRPC.
  const grpc::ServerContext* context = nullptr;

  // The caller as the audit log names it: "local:alice uid=0(root)". See SaidActor() in
  // node/replication/control/audit.h.
  std::string Audited() const { return uid.empty() ? actor : actor + " " + uid; }
};

// The audit entry of a change to records: the call's caller, action and reason, and `detail`.
ChangeNote NoteOf(const AdminCall& call, std::string detail);

// A call without a deadline gets kAdminCallTimeoutDefault; none gets more than
// kAdminCallTimeoutMax.
absl::Duration TimeLeft(const grpc::ServerContextBase& context);
// Sets all but the action and the reason. A call that is already cancelled has no time left.
AdminCall CallOf(const grpc::ServerContext& context);

// A code that indicates a bug becomes INTERNAL.
grpc::Status ToGrpc(const absl::Status& status);

}  // namespace holdfast::node
