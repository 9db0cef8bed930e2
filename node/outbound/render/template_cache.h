// node/outbound/render/template_cache.h
// TemplateCache keeps the most recently used templates in parsed form. The key is the template's
// first body, which is never changed or reused, so entries need no invalidation.
// Threads: thread-safe.
// Limits:  `bytes_max` by MessageTemplate::memory_bytes(). An evicted template lives on while an
//          attempt uses it.
#pragma once

#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <utility>

#include "base/mutex.h"
#include "raft/storage/body_key.h"
#include "smtp/compose/message_template.h"

namespace holdfast::node {

inline constexpr uint64_t kTemplateCacheBytesMax = 32 << 20;

class TemplateCache {
 public:
  explicit TemplateCache(uint64_t bytes_max = kTemplateCacheBytesMax) : bytes_max_(bytes_max) {}

  std::optional<smtp::MessageTemplate> Find(const raft::BodyKey& key);
  void Add(const raft::BodyKey& key, const smtp::MessageTemplate& parsed);

 private:
  using Entries = std::list<std::pair<raft::BodyKey, smtp::MessageTemplate>>;

  const uint64_t bytes_max_;
  Mutex mutex_;
  Entries entries_ ABSL_GUARDED_BY(mutex_);  // The most recently used first.
  std::map<raft::BodyKey, Entries::iterator> by_key_ ABSL_GUARDED_BY(mutex_);
  uint64_t bytes_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace holdfast::node
