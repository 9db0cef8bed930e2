// node/backup_mx/verify/refusal_cache.h
// RefusalCache remembers for a while which addresses a primary refused. It is never replicated,
// because untrusted clients choose its keys.
// Threads: thread-compatible; pure. Times are since boot, and never go back.
// Limits:  `bytes_max` of keys and replies, with an allowance for each entry; the oldest go first.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <list>
#include <string>
#include <string_view>
#include <unordered_map>

namespace holdfast::node {

class RefusalCache {
 public:
  RefusalCache(size_t bytes_max, absl::Duration lifetime)
      : bytes_max_(bytes_max), lifetime_(lifetime) {}

  // The primary's reply, valid until the next call; nullptr if there is none.
  const std::string* Find(std::string_view key, absl::Duration now);
  void Add(std::string key, std::string_view reply, absl::Duration now);
  void Remove(std::string_view key);
  size_t size() const { return by_key_.size(); }

 private:
  struct Entry {
    std::string key;
    std::string reply;
    absl::Duration added;

    size_t bytes() const;
  };

  void Trim(absl::Duration now);

  const size_t bytes_max_;
  const absl::Duration lifetime_;
  size_t bytes_ = 0;
  std::list<Entry> entries_;  // Oldest first.
  // The keys point into the entries.
  std::unordered_map<std::string_view, std::list<Entry>::iterator> by_key_;
};

}  // namespace holdfast::node
