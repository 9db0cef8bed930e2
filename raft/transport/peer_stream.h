// raft/transport/peer_stream.h
// A stream of packets between two nodes: the client sends its hello, reads the server's, and then
// sends frames. FrameStream implements it; links and the server use only this interface.
// Private to raft/transport.
// Threads: Read(), Write() and what a subclass adds from one at a time; Cancel() and the rest from
//          any.
#pragma once

#include <optional>
#include <string>

#include "base/status.h"
#include "proto/peer.pb.h"
#include "raft/transport/packet_counts.h"
#include "raft/transport/peer_identity.h"

namespace holdfast::raft {

class PeerStream {
 public:
  virtual ~PeerStream() = default;

  // Both block. False: the stream has ended, or was cancelled.
  virtual bool Read(peer::Packet* packet) = 0;
  virtual bool Write(const peer::Packet& packet) = 0;
  // The protocol error that ended the stream, if any.
  virtual absl::Status Fault() const { return absl::OkStatus(); }
  // Unblocks pending calls and ends the stream.
  virtual void Cancel() = 0;
  virtual bool IsCancelled() const = 0;
  // The identity in the peer's certificate; nullopt without TLS. Fails for TLS without an identity.
  virtual absl::StatusOr<std::optional<PeerIdentity>> Certified() const = 0;
  // The peer's address, for logs.
  virtual std::string address() const = 0;
};

// The client side of a stream.
class OutgoingStream : public PeerStream {
 public:
  // Connects and sends `hello`.
  virtual absl::Status Open(const peer::Packet& hello) = 0;
  // Whether WriteAtOnce(), a non-blocking Write(), is supported. If WriteAtOnce() returns false,
  // Finish() must be called next; it blocks, and returns the same as Write().
  virtual bool CanWriteAtOnce() const { return false; }
  virtual bool WriteAtOnce(const peer::Packet& /*packet*/) { return false; }
  virtual bool Finish() { return false; }
  // Whether the kernel has sent everything that was written.
  virtual bool HasSentAll() const { return false; }
  // See Transport::BulkProgress(). From any thread, once the stream is open.
  virtual std::optional<uint64_t> BacklogProgress() const { return std::nullopt; }
  virtual PacketCounts Packets() const { return {}; }  // Likewise.
  // False if the connection is lost. Detects this without a write.
  virtual bool Stands() = 0;
  // After a failure: the peer's reason for ending the stream, or `otherwise` if it gave none.
  virtual absl::Status End(const absl::Status& otherwise) = 0;
};

}  // namespace holdfast::raft
