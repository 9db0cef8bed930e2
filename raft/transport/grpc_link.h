// raft/transport/grpc_link.h
// GrpcLink is one outgoing stream to one peer, of one kind: its queue, its connection and its
// thread, which connects, says hello, writes frames and begins again when that fails. While it has
// nothing to do, others may write short frames themselves, which spares waking it. Private to
// raft/transport.
// Threads:  sending, RequestStop() and counts() from any, Join() from one. The handler is called on
//           the link's thread.
// Lifetime: environment's parts outlive it.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "base/mutex.h"
#include "base/random.h"
#include "proto/peer.pb.h"
#include "raft/transport/frame_tls.h"
#include "raft/transport/grpc_transport.h"
#include "raft/transport/grpc_wire.h"
#include "raft/transport/peer_codec.h"
#include "raft/transport/peer_stream.h"
#include "raft/transport/watchdog.h"

namespace holdfast::raft {

// What the links of a transport share.
struct LinkEnvironment {
  const GrpcTransportOptions& options;
  const GrpcCredentials& credentials;
  FrameTls& tls;
  PeerHandler& handler;
  Watchdog& watchdog;
  // Tells the handler later, on another thread. From any thread, never waits.
  std::function<void(NodeId)> unreachable;
};

class GrpcLink {
 public:
  GrpcLink(const LinkEnvironment& environment, PeerAddress peer, peer::StreamKind kind,
           uint64_t seed);
  ~GrpcLink();  // Join().

  // Queues or drops; never waits.
  void Send(GroupId group, Message message);
  void SendAll(std::vector<GroupMessage> messages);
  // Writes them on this thread, and never waits. False: it can't be done now, or not with these
  // messages, and nothing happened.
  bool SendAtOnce(const std::vector<GroupMessage>& messages);
  // Only such frames were written since the kernel last had nothing to send.
  bool IsLight() const;
  // See Transport::BulkProgress().
  std::optional<uint64_t> BacklogProgress() const;
  // The peer has connected to this node: if the last try to reach it failed, or hangs, the next is
  // made now, though no two tries begin within kHurriedAfter. A stream that broke keeps to its
  // pause.
  void PeerCame();
  // The thread ends soon; what waits is dropped.
  void RequestStop();
  // RequestStop(), and waits for the thread. Idempotent, from one thread at a time.
  void Join();
  StreamCounts counts() const;

 private:
  // One life of the connection.
  using Connection = std::unique_ptr<OutgoingStream>;
  struct Waiting {
    GroupId group;
    Message message;
    uint64_t bytes = 0;
  };
  enum class State { kConnecting, kUp, kDown };

  bool control() const { return kind_ == peer::STREAM_CONTROL; }
  void Run();
  // One connection, from the first try to its end; why it ended.
  absl::Status RunOnce(Connection& connection);
  absl::Status Open(Connection& connection);
  // Reads the peer's hello and checks it.
  absl::Status Greet(OutgoingStream& stream);
  absl::Status CheckGreeting(const OutgoingStream& stream, const peer::Packet& packet);
  absl::Status Pump(OutgoingStream& stream);
  // False: stopped, or nothing came for idle_check_interval (then `batch` is empty and it is true).
  bool TakeBatch(OutgoingStream& stream, std::vector<Waiting>* batch);
  // Writes what SendAtOnce() has left over, then the batch.
  absl::Status WriteBatch(OutgoingStream& stream, std::vector<Waiting>* batch);
  // `write` answers as PeerStream::Write(), and has `messages` of them.
  absl::Status WriteInTime(OutgoingStream& stream, uint64_t messages,
                           const std::function<bool()>& write);
  bool FitsAtOnce(const std::vector<GroupMessage>& messages) const;
  // Into packet_. False: one of them is malformed.
  bool Encode(const std::vector<GroupMessage>& messages);
  // The messages of `batch` that can be sent.
  void Fill(std::vector<Waiting>* batch, peer::Frame* frame);
  // What the server said when it ended the stream, or `otherwise`.
  absl::Status EndOf(OutgoingStream& stream, const absl::Status& otherwise);
  // Drops what waits, tells of it, and pauses. False: stopped.
  bool Pause(const absl::Status& why);
  void CountDropped(uint64_t messages);
  bool stopping() const;

  const LinkEnvironment environment_;
  const PeerAddress peer_;
  const peer::StreamKind kind_;
  const uint64_t messages_max_;
  const uint64_t bytes_max_;
  // Of the thread.
  Random random_;
  int failures_ = 0;
  std::string last_error_;
  // Of whoever has the stream: the thread, or SendAtOnce() while it is lent.
  peer::Packet packet_;  // Kept for its memory.
  uint64_t packet_bytes_ = 0;
  uint64_t unfinished_messages_ = 0;  // Of a frame that the kernel did not take whole.

  mutable Mutex mutex_;
  CondVar changed_;
  std::deque<Waiting> queue_ ABSL_GUARDED_BY(mutex_);
  StreamCounts counts_ ABSL_GUARDED_BY(mutex_);
  State state_ ABSL_GUARDED_BY(mutex_) = State::kConnecting;
  bool stopping_ ABSL_GUARDED_BY(mutex_) = false;
  // The stream stood and broke, and nothing was tried since.
  bool broke_ ABSL_GUARDED_BY(mutex_) = false;
  absl::Duration began_ ABSL_GUARDED_BY(mutex_);  // The last try; Clock::SinceBoot().
  bool peer_came_ ABSL_GUARDED_BY(mutex_) = false;
  bool opening_ ABSL_GUARDED_BY(mutex_) = false;  // Nothing has come of the connect yet.
  // A connect was given up since the stream stood last: once is enough.
  bool gave_up_ ABSL_GUARDED_BY(mutex_) = false;
  // While the thread waits for messages, its stream may be lent. It takes that back before it goes
  // on.
  OutgoingStream* idle_ ABSL_GUARDED_BY(mutex_) = nullptr;
  bool lent_ ABSL_GUARDED_BY(mutex_) = false;
  bool light_ ABSL_GUARDED_BY(mutex_) = false;
  // For RequestStop() to cancel.
  OutgoingStream* open_ ABSL_GUARDED_BY(mutex_) = nullptr;
  std::thread thread_;
};

}  // namespace holdfast::raft
