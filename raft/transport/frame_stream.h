// raft/transport/frame_stream.h
// A PeerStream over a FrameSocket, for both ends of it. A server that refuses the stream sends the
// reason in a final packet (peer::End).
// Threads, errors: see peer_stream.h.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "raft/transport/frame_socket.h"
#include "raft/transport/frame_tls.h"
#include "raft/transport/grpc_transport.h"
#include "raft/transport/peer_stream.h"

namespace holdfast::raft {

class FrameStream final : public OutgoingStream {
 public:
  // `to`: the peer to call, as in PeerAddress; empty for a stream that is accepted.
  FrameStream(const GrpcTransportOptions& options, FrameTls& tls, std::string to);

  absl::Status Open(const peer::Packet& hello) override;
  // The server's side of Open(): takes over `fd`, whose preamble was read.
  absl::Status Accept(int fd);
  // Sends the server's reason for ending the stream.
  void Refuse(const absl::Status& why);

  bool Read(peer::Packet* packet) override;
  absl::Status Fault() const override {
    const bool gone = absl::IsUnavailable(failure_) || absl::IsCancelled(failure_);
    return gone ? absl::OkStatus() : failure_;
  }
  bool Write(const peer::Packet& packet) override;
  bool CanWriteAtOnce() const override { return true; }
  bool WriteAtOnce(const peer::Packet& packet) override;
  bool Finish() override;
  bool HasSentAll() const override { return socket_.HasSentAll(); }
  std::optional<uint64_t> BacklogProgress() const override { return socket_.BacklogProgress(); }
  PacketCounts Packets() const override { return socket_.Packets(); }
  void Cancel() override { socket_.Cancel(); }
  bool IsCancelled() const override { return socket_.IsCancelled(); }
  absl::StatusOr<std::optional<PeerIdentity>> Certified() const override;
  std::string address() const override { return socket_.address(); }
  bool Stands() override { return socket_.IsQuiet(); }
  absl::Status End(const absl::Status& otherwise) override;

 private:
  const std::string to_;
  FrameTls::Context context_;  // Outlives the socket.
  FrameSocket socket_;
  bool connected_ = false;
  std::optional<absl::Status> said_;  // The peer's final status.
  absl::Status failure_;
};

}  // namespace holdfast::raft
