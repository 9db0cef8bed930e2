// node/replication/peers/peers.h
// Peers is what the parts of a node see of the other nodes: PeerRoom, what a simulation has, or a
// test's FakePeers.
// Threads: thread-safe, but for Tick() and SetNodes(), which are the ticker's.
#pragma once

#include <absl/time/time.h>

#include <string>
#include <vector>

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

class Peers {
 public:
  virtual ~Peers() = default;

  // There are none, and never will be.
  virtual bool alone() const = 0;
  // Asks one of them; see CallPeer(). Alone: kUnavailable.
  virtual void Call(NodeId to, peer_call::Request request, absl::Duration timeout,
                    PeerAnswer done) = 0;
  // Tells them how this node is, when it is time.
  virtual void Tick() = 0;
  // They are told with the next tick: something can't wait.
  virtual void BeatSoon() = 0;
  // Nodes that came and went since the node files were written. Replaces what was said before.
  virtual void SetNodes(const std::vector<PeerChange>& changes) = 0;
  // All but this one; ascending.
  virtual std::vector<NodeId> peers() const = 0;
  // All, with this one; ascending.
  virtual std::vector<NodeId> nodes() const = 0;
  // What they told.
  virtual const BeatTable& beats() const = 0;
};

}  // namespace holdfast::node
