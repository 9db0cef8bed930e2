#include "raft/transport/frame_stream.h"

#include <limits>
#include <utility>
#include <vector>

#include "raft/transport/grpc_wire.h"
#include "raft/transport/peer_codec.h"

namespace holdfast::raft {
namespace {

constexpr size_t kReasonBytesMax = 4096;

}  // namespace

FrameStream::FrameStream(const GrpcTransportOptions& options, FrameTls& tls, std::string to)
    : to_(std::move(to)),
      context_(tls.Get()),
      socket_({static_cast<uint64_t>(ReceiveBytesMax(options)), options.keepalive_interval,
               options.keepalive_timeout}) {}

absl::Status FrameStream::Open(const peer::Packet& hello) {
  const std::optional<HostAndPort> address = ReadHostAndPort(to_);
  if (!address) return MakeStatus(absl::StatusCode::kInvalidArgument, "not host:port: {}", to_);
  HOLDFAST_RETURN_IF_ERROR(socket_.Connect(*address, context_.get()));
  connected_ = true;
  return socket_.Send(hello);
}

absl::Status FrameStream::Accept(int fd) { return socket_.Accept(fd, context_.get()); }

void FrameStream::Refuse(const absl::Status& why) {
  peer::Packet packet;
  peer::End* end = packet.mutable_end();
  end->set_format(kPeerFormat);
  end->set_code(static_cast<uint32_t>(why.raw_code()));
  end->set_error(std::string(holdfast::Message(why).substr(0, kReasonBytesMax)));
  (void)socket_.Send(packet);  // Ignore errors: the peer may be gone.
}

bool FrameStream::Read(peer::Packet* packet) {
  const absl::StatusOr<std::string_view> frame = socket_.Receive();
  if (!frame.ok()) {
    failure_ = frame.status();
    return false;
  }
  if (frame->size() > static_cast<size_t>(std::numeric_limits<int>::max()) ||
      !packet->ParseFromArray(frame->data(), static_cast<int>(frame->size()))) {
    failure_ = absl::InvalidArgumentError("the peer sent a malformed packet");
    return false;
  }
  if (!packet->has_end()) return true;
  const uint32_t code = packet->end().code();
  // The numbers of absl::StatusCode that an error can have.
  const bool known = code >= 1 && code <= static_cast<uint32_t>(absl::StatusCode::kUnauthenticated);
  said_ = absl::Status(known ? static_cast<absl::StatusCode>(code) : absl::StatusCode::kUnknown,
                       packet->end().error());
  return false;
}

bool FrameStream::Write(const peer::Packet& packet) {
  failure_ = socket_.Send(packet);
  return failure_.ok();
}

bool FrameStream::WriteAtOnce(const peer::Packet& packet) {
  failure_ = socket_.SendAtOnce(packet);
  return failure_.ok() && !socket_.HasUnsent();
}

bool FrameStream::Finish() {
  if (failure_.ok()) failure_ = socket_.SendUnsent();
  return failure_.ok();
}

absl::StatusOr<std::optional<PeerIdentity>> FrameStream::Certified() const {
  const std::optional<std::vector<std::string>> uris = socket_.PeerUris();
  if (!uris) return std::optional<PeerIdentity>();
  HOLDFAST_ASSIGN_OR_RETURN(PeerIdentity identity, IdentityOfCertificate(*uris));
  return std::optional<PeerIdentity>(std::move(identity));
}

absl::Status FrameStream::End(const absl::Status& otherwise) {
  if (!connected_) return otherwise;
  peer::Packet last;
  while (!said_ && Read(&last)) continue;
  if (said_) return *said_;
  if (failure_.ok() || absl::IsCancelled(failure_)) return otherwise;
  // For example a TLS alert about this node's certificate, which arrives after it was presented.
  return MakeStatus(otherwise.code(), "{}: {}", holdfast::Message(otherwise),
                    holdfast::Message(failure_));
}

}  // namespace holdfast::raft
