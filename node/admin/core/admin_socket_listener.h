// node/admin/core/admin_socket_listener.h
// AdminSocketListener accepts connections on the admin socket and passes them to gRPC. gRPC's own
// listener would not reveal the caller. It names a connection that was passed to it by its
// descriptor, for which the kernel reports the peer's user (UserOfPeer). A socket that was deleted
// is created again within a second.
//
// Threads:  Open(), Serve() and Close() from one thread; accepts on a thread of its own.
// Lifetime: the server outlives Close().
// Errors:   Open(): kUnavailable, with what is wrong.
#pragma once

#include <absl/status/status.h>
#include <absl/status/statusor.h>

#include <atomic>
#include <memory>
#include <string>
#include <string_view>
#include <thread>

namespace grpc {
class Server;
}

namespace holdfast::node {

class AdminSocketListener {
 public:
  // Replaces a stale socket. Only our own user can connect.
  static absl::StatusOr<std::unique_ptr<AdminSocketListener>> Open(const std::string& path);
  ~AdminSocketListener() { Close(); }

  void Serve(grpc::Server& server);
  // Stops accepting and removes the socket. Idempotent.
  void Close();

 private:
  AdminSocketListener(std::string path, int socket) : path_(std::move(path)), socket_(socket) {}

  void ListenAgainIfDeleted() const;

  const std::string path_;
  int socket_;  // -1: closed.
  std::atomic<bool> closing_{false};
  std::thread thread_;
};

// "uid=0(root)" for the process behind the connection that gRPC calls `peer`; empty if it did not
// come through an AdminSocketListener.
std::string UserOfPeer(std::string_view peer);

}  // namespace holdfast::node
