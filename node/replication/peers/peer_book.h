// node/replication/peers/peer_book.h
// PeerBook lists the other nodes that this one connects to, and their addresses. In order of
// precedence, an address comes from:
//   1. Move(), until the node file's entry for that peer changes;
//   2. Assign(), or else the node file;
//   3. the control group's list of added nodes;
//   4. the heartbeat of a node that is in neither. It was added while this node was down, and may
//      be the only one that can send this node the list.
//
// Threads: thread-compatible. Pure.
// Limits:  kToldMax nodes of the fourth kind.
#pragma once

#include <cstddef>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/strong_id.h"
#include "node/replication/peers/peers.h"

namespace holdfast::node {

class PeerBook {
 public:
  using Addresses = std::map<NodeId, std::string>;
  static constexpr size_t kToldMax = 16;

  PeerBook(NodeId self, Addresses file) : self_(self), file_(std::move(file)), peers_(file_) {}

  // As Peers::SetNodes().
  void SetNodes(const std::vector<PeerChange>& changes);
  // A node of this cluster says where it is. True: it was not known.
  bool OnTold(NodeId peer, const std::string& address);

  // The addresses that an operator has set for the whole cluster. A new one ends a move.
  void Assign(Addresses assigned);

  // The peer was found at this address; see PeerLocator.
  void Move(NodeId peer, const std::string& address);
  // The moves as text, to keep them across restarts. Loading skips malformed lines, and with
  // `loopback_only` all other addresses.
  std::string SaveMoves() const;
  void LoadMoves(const std::string& text, bool loopback_only);

  // All others.
  const Addresses& peers() const { return peers_; }
  // The peer's addresses of kinds 2 to 4, in that order.
  std::vector<std::string> Configured(NodeId peer) const;
  const std::set<NodeId>& removed() const { return removed_; }

 private:
  void Rebuild();
  std::string FileEntry(NodeId peer) const;

  const NodeId self_;
  const Addresses file_;
  Addresses assigned_;
  Addresses moved_;
  Addresses listed_;
  Addresses told_;
  Addresses peers_;
  std::set<NodeId> removed_;
};

}  // namespace holdfast::node
