// node/admin/core/admin_service.h
// AdminService listens for the command line: gRPC over the Unix socket admin.sock (mode 0600) and,
// when configured, over TCP with client certificates. Besides the given services, it answers
// grpc.health.v1 and server reflection.
//
// Threads:  Start() and Stop() from one thread. Calls run on gRPC's threads (call_limits.h).
// Lifetime: the services outlive it.
// Limits:   settings.message_bytes_max a message, and a call's time as in admin_call.h.
// Errors:   Start() says what is wrong with which address.
#pragma once

#include <absl/status/status.h>
#include <absl/status/statusor.h>

#include <cstdint>
#include <memory>
#include <vector>

#include "node/admin/core/admin_tcp.h"
#include "node/config/settings.h"

namespace grpc {
class Channel;
class Service;
}  // namespace grpc

namespace holdfast::node {

class AdminService {
 public:
  // Binds and begins to answer. Start it behind the lock on the data directory, for a socket left
  // there by a node that died is replaced, and as the user that will run, for the socket is open to
  // that user alone. `authorize` checks calls over TCP; by default, only for the role.
  static absl::StatusOr<std::unique_ptr<AdminService>> Start(
      const AdminSettings& settings, const std::vector<grpc::Service*>& services,
      const CallAuthorizer& authorize = nullptr);
  ~AdminService();  // Stop().

  // What grpc.health.v1 answers for the server and for holdfast.admin.Admin.
  void SetServing(bool serving);
  // What it answers for holdfast.mail while the server is serving. From any thread.
  void SetAcceptsMail(bool accepts);
  // The TCP port in use (settings may have said 0); 0 without TCP.
  uint16_t tcp_port() const;
  // Calls over this channel are not authorized. Release it before Stop().
  std::shared_ptr<grpc::Channel> InProcessChannel();
  // Takes no new calls, lets running ones finish for a second, and cuts the rest. Idempotent.
  void Stop();

 private:
  class Impl;
  explicit AdminService(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace holdfast::node
