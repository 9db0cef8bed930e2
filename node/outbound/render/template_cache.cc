#include "node/outbound/render/template_cache.h"

namespace holdfast::node {

std::optional<smtp::MessageTemplate> TemplateCache::Find(const raft::BodyKey& key) {
  const MutexLock lock(mutex_);
  const auto found = by_key_.find(key);
  if (found == by_key_.end()) return std::nullopt;
  entries_.splice(entries_.begin(), entries_, found->second);
  return found->second->second;
}

void TemplateCache::Add(const raft::BodyKey& key, const smtp::MessageTemplate& parsed) {
  const MutexLock lock(mutex_);
  if (by_key_.contains(key)) return;
  entries_.emplace_front(key, parsed);
  by_key_[key] = entries_.begin();
  bytes_ += parsed.memory_bytes();
  while (bytes_ > bytes_max_) {
    bytes_ -= entries_.back().second.memory_bytes();
    by_key_.erase(entries_.back().first);
    entries_.pop_back();
  }
}

}  // namespace holdfast::node
