// raft/transport/grpc_server.h
// GrpcServer serves everything that peers want of this node, on one port: streams of frames,
// fetches and calls. It checks who they are, decodes, and gives messages to the handler.
// Private to raft/transport.
// Threads:  one for each stream and fetch, on which the handler is called, and a few for all calls.
// Lifetime: what Start() takes outlives it.
#pragma once

#include <functional>
#include <memory>

#include "raft/transport/frame_server.h"
#include "raft/transport/frame_tls.h"
#include "raft/transport/grpc_transport.h"
#include "raft/transport/grpc_wire.h"
#include "raft/transport/incoming_streams.h"
#include "raft/transport/shared_port.h"
#include "raft/transport/watchdog.h"

namespace holdfast::raft {

class GrpcServer {
 public:
  // `came` hears of each peer whose stream was accepted, on the stream's thread; it doesn't wait.
  static absl::StatusOr<std::unique_ptr<GrpcServer>> Start(const GrpcTransportOptions& options,
                                                           const GrpcCredentials& credentials,
                                                           FrameTls& tls, PeerHandler& handler,
                                                           Watchdog& watchdog,
                                                           std::function<void(NodeId)> came);
  ~GrpcServer();  // Stop().

  // Cancels all calls and waits for their threads. Idempotent.
  void Stop();
  void Disconnect(NodeId peer, std::optional<uint64_t> process_id) {
    streams_.Disconnect(peer, process_id);
  }
  uint16_t bound_port() const;

 private:
  class Service;
  GrpcServer(const GrpcTransportOptions& options, FrameTls& tls, PeerHandler& handler,
             Watchdog& watchdog, std::function<void(NodeId)> came);

  IncomingStreams streams_;
  std::unique_ptr<Service> service_;
  FrameServer frames_;
  std::unique_ptr<SharedPort> port_;
  // Gives gRPC the connections that come to it.
  std::unique_ptr<grpc::experimental::ExternalConnectionAcceptor> acceptor_;
  std::unique_ptr<grpc::Server> server_;
};

}  // namespace holdfast::raft
