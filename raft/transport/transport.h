// raft/transport/transport.h
// Transport carries all traffic between nodes: the Raft messages of all groups; fetches, by which a
// lagging replica pulls a snapshot or a body; and calls, with one request and one response. It may
// lose, duplicate, delay and reorder messages, which Raft tolerates, but it never corrupts one and
// never blocks its caller. It never repeats a call.
//
// Bodies, hellos, fetches and calls are opaque to it. It passes them to its PeerHandler, the host.
// Threads:  Send() on the raft context only; it must not wait. Fetch() and Call() from anywhere.
// Lifetime: Send(), Fetch() and Call() may be called until Stop(). The handler outlives the
//   transport.
#pragma once

#include <absl/time/time.h>

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/status.h"
#include "base/strong_id.h"
#include "raft/core/raft_types.h"

namespace holdfast::raft {

// One piece of an answer to a fetch is at most this long.
inline constexpr uint64_t kFetchPieceBytesMax = uint64_t{1} << 20;

// A message and the group that it belongs to.
struct GroupMessage {
  GroupId group{};
  Message message;
};

// The answer to one fetch, given piece by piece as the peer takes them.
// Threads: one call at a time, on a transport thread; may read the disk.
class FetchSource {
 public:
  virtual ~FetchSource() = default;
  // The next piece, an empty string at the end, or why there is no more.
  virtual absl::StatusOr<std::string> Next() = 0;
};

// Answers one call: exactly once, from any thread, possibly before OnCall() returns. It may outlive
// the transport, in which case the answer is discarded. If destroyed unused, it answers
// kDeadlineExceeded.
using CallReply = std::function<void(absl::StatusOr<std::string>)>;

// What a transport asks of the node that it serves.
// Threads: any, several at a time; may read the disk, must not wait for the network.
class PeerHandler {
 public:
  virtual ~PeerHandler() = default;

  // What the peer is told when a connection opens, besides cluster, node and versions; opaque.
  virtual std::string Hello(NodeId peer) = 0;
  // What a peer told. An error refuses the connection, and is logged on both sides.
  virtual absl::Status OnHello(NodeId peer, std::string_view hello) = 0;

  virtual void OnMessage(NodeId from, GroupId group, Message message) = 0;
  // Messages that came together, in their order.
  virtual void OnMessages(NodeId from, std::vector<GroupMessage> messages) {
    for (GroupMessage& one : messages) OnMessage(from, one.group, std::move(one.message));
  }
  // Messages to `peer` were lost: the connection broke, can't be made, or its queue is full.
  virtual void OnUnreachable(NodeId peer) = 0;
  // The streams of `peer` to this node have ended, and OnMessages() has been given all that came by
  // them. It may connect again.
  virtual void OnClosed(NodeId /*peer*/) {}

  // Puts in the bytes of the bodies (or says that they are elided) that `message` came without.
  // Called when the message is about to be sent. An error drops it.
  virtual absl::Status FillBodies(GroupId group, Message& message) = 0;

  // `request` is what Fetch() of the peer was given.
  virtual absl::StatusOr<std::unique_ptr<FetchSource>> OpenFetch(NodeId peer,
                                                                 std::string_view request) = 0;

  // `request` is what Call() of the peer was given. Must not block. An error is passed on with its
  // code and message.
  virtual void OnCall(NodeId peer, std::string request, CallReply reply) = 0;
};

// Takes the answer to a fetch.
// Threads: one call at a time, on a transport thread.
class FetchSink {
 public:
  virtual ~FetchSink() = default;
  // The next piece is asked for when this returns; an error cancels the fetch. May write to disk.
  virtual absl::Status OnPiece(std::string piece) = 0;
  // Last call, exactly once, also when the transport stops. OK: every piece was given.
  virtual void OnDone(const absl::Status& status) = 0;
};

class Transport {
 public:
  virtual ~Transport() = default;

  // Queues `message` for the node `to`, or drops it and calls OnUnreachable() later. Entries may
  // come without the bytes of their bodies; see PeerHandler::FillBodies().
  virtual void Send(NodeId to, GroupId group, Message message) = 0;
  // The same for several, which travel together as far as they fit: each frame wakes two threads,
  // so a hundred heartbeats of a hundred groups should be one.
  virtual void SendAll(NodeId to, std::vector<GroupMessage> messages) {
    for (GroupMessage& one : messages) Send(to, one.group, std::move(one.message));
  }

  // While the connection that carries entries to `peer` has a backlog: the bytes that it has
  // delivered so far. A number that rises tells a narrow link from a dead one. Must not wait.
  virtual std::optional<uint64_t> BulkProgress(NodeId /*peer*/) { return std::nullopt; }

  // Pulls an answer from `peer`; gives up when no piece comes for the transport's fetch timeout.
  virtual void Fetch(NodeId peer, std::string request, std::shared_ptr<FetchSink> sink) = 0;

  // Asks `to`; `done` runs exactly once, on a transport thread or in this call, and must not block.
  // kUnavailable: certainly did not and will not reach the peer's handler: no such peer, no
  // connection, or refused before. kDeadlineExceeded: no answer in time, or the connection broke
  // after the request was sent: UNKNOWN whether it was done, or still will be.
  // kResourceExhausted: over a bound, not done. kCancelled: stopped, or the peer left: unknown.
  // Any other: what the peer's handler said, which may be one of these too.
  virtual void Call(NodeId to, std::string request, absl::Duration timeout, CallReply done) = 0;
};

// For groups with a single voter, where any use is a programming error.
class NullTransport final : public Transport {
 public:
  // All CHECK-fail.
  void Send(NodeId to, GroupId group, Message message) override;
  void Fetch(NodeId peer, std::string request, std::shared_ptr<FetchSink> sink) override;
  void Call(NodeId to, std::string request, absl::Duration timeout, CallReply done) override;
};

}  // namespace holdfast::raft
