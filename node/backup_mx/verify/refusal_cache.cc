#include "node/backup_mx/verify/refusal_cache.h"

#include <iterator>
#include <utility>

namespace holdfast::node {
namespace {

constexpr size_t kCachedReplyBytesMax = 200;
constexpr size_t kRefusalOverheadBytes = 160;  // The nodes of the list and the map.

}  // namespace

size_t RefusalCache::Entry::bytes() const {
  return key.size() + reply.size() + kRefusalOverheadBytes;
}

const std::string* RefusalCache::Find(std::string_view key, absl::Duration now) {
  Trim(now);
  const auto found = by_key_.find(key);
  return found == by_key_.end() ? nullptr : &found->second->reply;
}

void RefusalCache::Add(std::string key, std::string_view reply, absl::Duration now) {
  Remove(key);
  entries_.push_back({std::move(key), std::string(reply.substr(0, kCachedReplyBytesMax)), now});
  by_key_.emplace(entries_.back().key, std::prev(entries_.end()));
  bytes_ += entries_.back().bytes();
  Trim(now);
}

void RefusalCache::Remove(std::string_view key) {
  const auto found = by_key_.find(key);
  if (found == by_key_.end()) return;
  const auto entry = found->second;
  bytes_ -= entry->bytes();
  by_key_.erase(found);
  entries_.erase(entry);
}

void RefusalCache::Trim(absl::Duration now) {
  while (!entries_.empty() && (bytes_ > bytes_max_ || now - entries_.front().added >= lifetime_)) {
    Remove(entries_.front().key);
  }
}

}  // namespace holdfast::node
