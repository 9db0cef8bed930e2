#include "raft/transport/grpc_probe.h"

#include <chrono>
#include <utility>

#include "proto/peer.grpc.pb.h"

namespace holdfast::raft {

GrpcProbe::GrpcProbe(const GrpcTransportOptions& options, const GrpcCredentials& credentials,
                     const PeerAddress& peer, std::string hello)
    : options_(options),
      channel_(credentials.Connect(options, peer.address)),
      result_(std::async(std::launch::async, &GrpcProbe::Run, this, peer.node, std::move(hello))) {}

GrpcProbe::~GrpcProbe() {
  context_.TryCancel();
  result_.wait();
}

std::optional<ProbeResult> GrpcProbe::result() const {
  if (result_.wait_for(std::chrono::seconds(0)) != std::future_status::ready) return std::nullopt;
  return result_.get();
}

ProbeResult GrpcProbe::Run(NodeId node, std::string hello) {
  peer::CallRequest request;
  request.set_format(kPeerFormat);
  request.set_greeting(true);
  *request.mutable_hello() = MakeHello(options_, node, peer::STREAM_CALL, std::move(hello));
  context_.set_deadline(DeadlineIn(options_.connect_timeout));
  peer::CallAnswer answer;
  absl::Status status = FromGrpc(peer::Peer::NewStub(channel_)->Call(&context_, request, &answer));
  if (status.ok())
    status = CheckHelloOf(answer.hello(), *context_.auth_context(), options_, node).status();
  if (!status.ok()) return {std::nullopt, std::nullopt, std::string(holdfast::Message(status))};
  if (answer.code() != 0) return {answer.hello().process_id(), std::nullopt, answer.error()};
  return {answer.hello().process_id(), answer.hello().host()};
}

}  // namespace holdfast::raft
