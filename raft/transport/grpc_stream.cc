#include "raft/transport/grpc_stream.h"

namespace holdfast::raft {

absl::Status GrpcOutgoing::Open(const peer::Packet& hello) {
  stream_ = stub_->Talk(&context_);
  return stream_->Write(hello) ? absl::OkStatus()
                               : absl::UnavailableError("cannot connect to the peer");
}

absl::Status GrpcOutgoing::End(const absl::Status& otherwise) {
  // The stream has failed, so its status has arrived or is about to.
  const absl::Status said = FromGrpc(stream_->Finish());
  // kCancelled means that we cancelled it.
  if (said.ok() || absl::IsCancelled(said)) return otherwise;
  return said;
}

}  // namespace holdfast::raft
