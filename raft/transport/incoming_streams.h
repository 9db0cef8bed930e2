// raft/transport/incoming_streams.h
// IncomingStreams serves the streams that peers open, over either transport. It authenticates the
// peer, decodes frames and passes the messages to the handler. Private to raft/transport.
// Threads:  thread-safe; Serve() holds the thread of its stream until the stream ends.
// Lifetime: what the constructor takes outlives it.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <utility>

#include "base/mutex.h"
#include "base/status.h"
#include "proto/peer.pb.h"
#include "raft/transport/grpc_transport.h"
#include "raft/transport/peer_stream.h"
#include "raft/transport/watchdog.h"

namespace holdfast::raft {

class IncomingStreams {
 public:
  // `came` is called for each peer whose stream is accepted, on that stream's thread; it must not
  // block.
  IncomingStreams(const GrpcTransportOptions& options, PeerHandler& handler, Watchdog& watchdog,
                  std::function<void(NodeId)> came)
      : options_(options), handler_(handler), watchdog_(watchdog), came_(std::move(came)) {}

  // Serves a stream from the peer's hello to its end. Returns the status to send to the peer.
  absl::Status Serve(PeerStream& stream);
  // Ends the streams of one process, or of all.
  void Disconnect(NodeId peer, std::optional<uint64_t> process_id);

 private:
  struct StreamKey {
    NodeId node;
    uint64_t process_id = 0;
    peer::StreamKind kind = peer::STREAM_UNSET;
    auto operator<=>(const StreamKey&) const = default;
  };

  // Returns the peer's id, if the handler also accepts the peer.
  absl::StatusOr<NodeId> Greet(PeerStream& stream, peer::StreamKind* kind, uint64_t* process_id);
  absl::Status ReadFrames(PeerStream& stream, NodeId peer);
  // A process has one stream of each kind, so a new one replaces the old one. A copy of a node
  // cannot replace the streams of the original.
  void Register(const StreamKey& key, PeerStream& stream);
  // True if that was the peer's last stream.
  bool Unregister(const StreamKey& key, PeerStream& stream);

  const GrpcTransportOptions& options_;
  PeerHandler& handler_;
  Watchdog& watchdog_;
  const std::function<void(NodeId)> came_;
  Mutex mutex_;
  std::map<StreamKey, PeerStream*> streams_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::raft
