// node/admin/bridge/rpc_bridge.h
// RpcBridge serves the methods of holdfast.admin at /rpc/, with the Connect protocol. Nothing else
// authorizes these calls, because the in-process channel has every right.
//
// Threads:  its methods from the thread that starts the node. Calls run on threads of its own,
//           which start with the first call.
// Lifetime: the constructor's arguments outlive it, and it outlives its services.
// Limits:   searches, streams, calls without a login and other calls have separate threads and
//           queues, so that none of them delays another.
#pragma once

#include <memory>

#include "base/clock.h"
#include "node/admin/bridge/browser_checks.h"
#include "node/http/api_server/http_service.h"

namespace grpc {
class Channel;
}

namespace holdfast::node {

class RpcBridge {
 public:
  RpcBridge(const AdminSettings& settings, const Clock& clock);
  ~RpcBridge();

  // A service that leaves all other paths to `pages`.
  std::unique_ptr<HttpService> AddTo(std::unique_ptr<HttpService> pages, WebSite site);
  // Before Start() and after Stop(), calls fail with `unavailable`.
  void Start(std::shared_ptr<grpc::Channel> channel, WebAuthenticator authenticate);
  // Cancels all calls, waits for them, and releases the channel. Idempotent.
  void Stop();

 private:
  class Impl;
  class Service;
  const std::unique_ptr<Impl> impl_;
};

}  // namespace holdfast::node
