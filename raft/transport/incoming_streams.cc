#include "raft/transport/incoming_streams.h"

#include <google/protobuf/arena.h>

#include <algorithm>
#include <vector>

#include "base/log.h"
#include "raft/transport/grpc_wire.h"
#include "raft/transport/peer_codec.h"

namespace holdfast::raft {
namespace {

// Holds a parsed frame with a few dozen entries, excluding their bytes.
constexpr size_t kPacketMemoryBytes = size_t{16} << 10;

}  // namespace

void IncomingStreams::Register(const StreamKey& key, PeerStream& stream) {
  MutexLock lock(mutex_);
  PeerStream*& registered = streams_[key];
  if (registered != nullptr) registered->Cancel();
  registered = &stream;
}

bool IncomingStreams::Unregister(const StreamKey& key, PeerStream& stream) {
  MutexLock lock(mutex_);
  const auto found = streams_.find(key);
  if (found == streams_.end() || found->second != &stream) return false;
  streams_.erase(found);
  return std::none_of(streams_.begin(), streams_.end(),
                      [&key](const auto& other) { return other.first.node == key.node; });
}

void IncomingStreams::Disconnect(NodeId peer, std::optional<uint64_t> process_id) {
  MutexLock lock(mutex_);
  for (const auto& [key, stream] : streams_) {
    if (key.node == peer && key.process_id == process_id.value_or(key.process_id)) stream->Cancel();
  }
}

absl::StatusOr<NodeId> IncomingStreams::Greet(PeerStream& stream, peer::StreamKind* kind,
                                              uint64_t* process_id) {
  peer::Packet packet;
  Watchdog::Guard guard = watchdog_.Arm(options_.hello_timeout, [&stream] { stream.Cancel(); });
  const bool read = stream.Read(&packet);
  if (guard.Disarm())
    return absl::DeadlineExceededError("timed out waiting for the peer's handshake");
  if (!read) return absl::UnavailableError("the peer closed the connection before the handshake");
  if (!packet.has_hello())
    return absl::InvalidArgumentError("the peer did not begin with a handshake");
  *kind = packet.hello().kind();
  if (*kind != peer::STREAM_CONTROL && *kind != peer::STREAM_BULK) {
    return absl::InvalidArgumentError("the peer asked for an unknown kind of stream");
  }
  HOLDFAST_ASSIGN_OR_RETURN(const std::optional<PeerIdentity> certified, stream.Certified());
  HOLDFAST_ASSIGN_OR_RETURN(
      const NodeId peer, CheckHello(packet.hello(), {options_.cluster_id, options_.self}, certified,
                                    /*expected=*/std::nullopt));
  *process_id = packet.hello().process_id();
  HOLDFAST_RETURN_IF_ERROR(options_.admit(
      {peer, *process_id, AnnouncedAddress(packet.hello().listen(), stream.address())}));
  HOLDFAST_RETURN_IF_ERROR(handler_.OnHello(peer, packet.hello().host()));
  return peer;
}

absl::Status IncomingStreams::ReadFrames(PeerStream& stream, NodeId peer) {
  // No deadline here: an idle stream is healthy, and keepalive detects dead peers.
  std::vector<char> memory(kPacketMemoryBytes);
  while (true) {
    google::protobuf::Arena arena(memory.data(), memory.size());
    peer::Packet& packet = *google::protobuf::Arena::CreateMessage<peer::Packet>(&arena);
    if (!stream.Read(&packet)) return stream.Fault();
    if (!packet.has_frame())
      return absl::InvalidArgumentError("the peer sent a packet without a Raft frame");
    absl::StatusOr<std::vector<GroupMessage>> messages = DecodeFrame(packet.mutable_frame());
    if (!messages.ok()) return messages.status();
    // The stream that replaced this one, or Stop(), is waiting for it to end.
    if (stream.IsCancelled()) return absl::CancelledError("cancelled");
    handler_.OnMessages(peer, *std::move(messages));
  }
}

absl::Status IncomingStreams::Serve(PeerStream& stream) {
  peer::StreamKind kind = peer::STREAM_UNSET;
  uint64_t process_id = 0;
  const absl::StatusOr<NodeId> peer = Greet(stream, &kind, &process_id);
  const std::string address = stream.address();
  if (!peer.ok()) return RefusePeer(options_, address, StreamKindName(kind), peer.status());
  const StreamKey key{*peer, process_id, kind};
  Register(key, stream);
  // Disconnect() may have run since the greeting.
  if (!options_.admit({*peer, process_id}).ok()) stream.Cancel();
  Log(LogLevel::kInfo, "peer_accepted",
      {{"peer", peer->value()}, {"address", address}, {"stream", StreamKindName(kind)}});
  came_(*peer);
  peer::Packet hello;
  *hello.mutable_hello() = MakeHello(options_, *peer, kind, handler_.Hello(*peer));
  absl::Status end = absl::UnavailableError("connection lost");
  // The first write always fits into the stream's window, so it cannot block on the peer.
  if (stream.Write(hello)) end = ReadFrames(stream, *peer);
  if (Unregister(key, stream)) handler_.OnClosed(*peer);
  Log(end.ok() ? LogLevel::kInfo : LogLevel::kWarn, "peer_closed",
      {{"peer", peer->value()},
       {"address", address},
       {"stream", StreamKindName(kind)},
       {"reason", end.ToString()}});
  return end;
}

}  // namespace holdfast::raft
