#include "raft/host/body_budget.h"

#include <algorithm>

namespace holdfast::raft {

void BodyBudget::Set(uint64_t bytes, const std::set<NodeId>& full_peers) {
  const MutexLock lock(mutex_);
  left_ = bytes;
  std::erase_if(full_peers_, [&](const auto& one) { return !full_peers.contains(one.first); });
  for (const NodeId peer : full_peers) full_peers_.try_emplace(peer);
}

bool BodyBudget::Take(uint64_t bytes) {
  if (bytes == 0) return true;
  const MutexLock lock(mutex_);
  if (left_ == 0) return false;
  left_ -= std::min(left_, bytes);
  return true;
}

bool BodyBudget::Admit(Message& message) {
  for (size_t taken = 0; taken < message.entries.size(); ++taken) {
    uint64_t bytes = 0;
    for (const Payload& body : message.entries[taken].bodies)
      bytes += body.bytes == nullptr ? 0 : body.size;
    if (Take(bytes)) continue;
    message.entries.resize(taken);
    return taken > 0;
  }
  return true;
}

bool BodyBudget::IsFull(NodeId peer) const {
  const MutexLock lock(mutex_);
  return full_peers_.contains(peer);
}

bool BodyBudget::PrepareForFullPeer(GroupId group, LogIndex applied, absl::Duration now,
                                    Message& message) {
  std::vector<Entry>& entries = message.entries;
  const auto first =
      std::ranges::find_if(entries, [](const Entry& one) { return !one.bodies.empty(); });
  if (first == entries.end()) return true;
  const MutexLock lock(mutex_);
  LastAppend& last = full_peers_[message.to][group];
  if (last.after == message.index) {
    if (now - last.at < kRepeatInterval) return false;
    entries.erase(first + 1, entries.end());
  }
  last = {message.index, now};
  for (Entry& entry : entries) {
    if (entry.index > applied) break;
    // The cache may have bodies that have ended. FillBodies() asks the store.
    for (Payload& body : entry.bodies) body.bytes = nullptr;
  }
  return true;
}

}  // namespace holdfast::raft
