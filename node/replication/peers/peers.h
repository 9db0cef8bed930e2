// node/replication/peers/peers.h
// Peers is what the parts of a node see of the other nodes: PeerRoom, what a simulation has, or a
// test's FakePeers.
// Threads: thread-safe, but for Tick() and SetNodes(), which belong to the timers context.
#pragma once

#include <absl/time/time.h>

#include <chrono>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "base/awaited.h"
#include "base/clock.h"
#include "base/strong_id.h"
#include "node/replication/peers/beat_table.h"
#include "node/replication/peers/peer_calls.h"

namespace holdfast::node {

// A node that joined or was removed.
struct PeerChange {
  NodeId node;
  bool removed = false;
  std::string address;  // "host:port"; empty: as the node file says.
};

// The answers to Peers::CallAll(), which arrive while the caller does other work.
class NodeCalls {
 public:
  // Call once. Has an entry for each node. kDeadlineExceeded: there was no answer within the
  // timeout, or before `give_up` returned true.
  std::map<NodeId, absl::StatusOr<peer_call::Answer>> Wait(
      const std::function<bool()>& give_up = nullptr) const;

 private:
  friend class Peers;

  std::map<NodeId, Awaited<absl::StatusOr<peer_call::Answer>>> answers_;
  std::chrono::steady_clock::time_point until_;
};

class Peers {
 public:
  virtual ~Peers() = default;

  // There are none, and never will be.
  virtual bool alone() const = 0;
  // Asks one of them; see CallPeer(). Alone: kUnavailable.
  virtual void Call(NodeId to, peer_call::Request request, absl::Duration timeout,
                    PeerAnswer done) = 0;
  // Sends `request` to all of `nodes` at once. For `self`, if it is among them, calls `answer_here`
  // instead. A node without a status heartbeat in the last kSilentAfter is not waited for: it gets
  // no request, and its answer is kUnavailable.
  static constexpr absl::Duration kSilentAfter = absl::Seconds(5);
  NodeCalls CallAll(const std::vector<NodeId>& nodes, const peer_call::Request& request,
                    absl::Duration timeout, const Clock& clock, NodeId self,
                    const std::function<void(PeerAnswer)>& answer_here);
  // Tells them how this node is, when it is time.
  virtual void Tick() = 0;
  // They are told with the next tick: something can't wait.
  virtual void BeatSoon() = 0;
  // Nodes that came and went since the node files were written. Replaces what was said before.
  virtual void SetNodes(const std::vector<PeerChange>& changes) = 0;
  // See PeerGate::SetRebuildCounts().
  virtual void SetRebuildCounts(const std::map<NodeId, uint64_t>& /*counts*/) {}
  // All but this one; ascending.
  virtual std::vector<NodeId> peers() const = 0;
  // All, with this one; ascending.
  virtual std::vector<NodeId> nodes() const = 0;
  // What they told.
  virtual const BeatTable& beats() const = 0;
};

}  // namespace holdfast::node
