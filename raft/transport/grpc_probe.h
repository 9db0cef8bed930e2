// raft/transport/grpc_probe.h
// A PeerProbe that sends the greeting of a call, which all releases answer and which replaces no
// stream. It has one thread while it runs. Private to raft/transport.
// Lifetime: the options outlive it.
#pragma once

#include <future>
#include <memory>
#include <optional>
#include <string>

#include "raft/transport/grpc_wire.h"
#include "raft/transport/peer_process.h"

namespace holdfast::raft {

class GrpcProbe final : public PeerProbe {
 public:
  GrpcProbe(const GrpcTransportOptions& options, const GrpcCredentials& credentials,
            const PeerAddress& peer, std::string hello);
  ~GrpcProbe() override;

  std::optional<ProbeResult> result() const override;

 private:
  ProbeResult Run(NodeId node, std::string hello);

  const GrpcTransportOptions& options_;
  const std::shared_ptr<grpc::Channel> channel_;
  grpc::ClientContext context_;
  const std::shared_future<ProbeResult> result_;  // Last, because its thread uses the others.
};

}  // namespace holdfast::raft
