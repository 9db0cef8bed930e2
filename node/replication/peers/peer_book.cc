#include "node/replication/peers/peer_book.h"

#include <optional>
#include <sstream>

#include "base/text.h"
#include "raft/transport/peer_address.h"

namespace holdfast::node {

void PeerBook::Rebuild() {
  peers_ = file_;
  peers_.insert(listed_.begin(), listed_.end());
  peers_.insert(told_.begin(), told_.end());
  for (const NodeId node : removed_) {
    peers_.erase(node);
    moved_.erase(node);
  }
  for (const Addresses* source : {&assigned_, &moved_}) {
    for (const auto& [node, address] : *source) {
      if (peers_.contains(node)) peers_[node] = address;
    }
  }
}

void PeerBook::Assign(Addresses assigned) {
  for (const auto& [node, address] : assigned) {
    if (assigned_[node] != address) moved_.erase(node);
  }
  assigned_ = std::move(assigned);
  Rebuild();
}

void PeerBook::SetNodes(const std::vector<PeerChange>& changes) {
  listed_.clear();
  removed_.clear();
  for (const PeerChange& change : changes) {
    told_.erase(change.node);
    if (change.removed) {
      removed_.insert(change.node);
    } else if (change.node != self_) {
      listed_[change.node] = change.address;
    }
  }
  Rebuild();
}

bool PeerBook::OnTold(NodeId peer, const std::string& address) {
  const bool known = peer == self_ || peers_.contains(peer) || removed_.contains(peer);
  if (known || address.empty() || told_.size() >= kToldMax) return false;
  told_[peer] = address;
  Rebuild();
  return true;
}

std::vector<std::string> PeerBook::Configured(NodeId peer) const {
  std::vector<std::string> addresses;
  for (const Addresses* source : {&assigned_, &file_, &listed_, &told_}) {
    if (source->contains(peer)) addresses.push_back(source->at(peer));
  }
  return addresses;
}

void PeerBook::Move(NodeId peer, const std::string& address) {
  moved_[peer] = address;
  Rebuild();
}

std::string PeerBook::FileEntry(NodeId peer) const {
  return file_.contains(peer) ? file_.at(peer) : "-";
}

std::string PeerBook::SaveMoves() const {
  std::string text;
  for (const auto& [node, address] : moved_) {
    text += format("{} {} {}\n", node.value(), address, FileEntry(node));
  }
  return text;
}

void PeerBook::LoadMoves(const std::string& text, bool loopback_only) {
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) {
    std::istringstream words(line);
    uint64_t node = 0;
    std::string address;
    std::string file_entry;
    if (!(words >> node >> address >> file_entry) || file_entry != FileEntry(NodeId{node}))
      continue;
    const std::optional<raft::HostAndPort> parsed = raft::ReadHostAndPort(address);
    if (!parsed || parsed->port == 0 || (loopback_only && !parsed->IsLoopback())) continue;
    moved_[NodeId{node}] = address;
  }
  Rebuild();
}

}  // namespace holdfast::node
