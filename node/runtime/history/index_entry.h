// node/runtime/history/index_entry.h
// An entry of a segment's index: sixteen bytes with a key and a value. Sorted entries with the same
// key are adjacent. A search term maps to its messages, newest first, and a queue id to the log
// entries that concern the message.
//
// Keys are hashes and may collide, so callers verify each match.
//
// Threads: pure functions.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/strong_id.h"

namespace holdfast::node {

struct IndexEntry {
  uint64_t high = 0;  // 47 bits of the key, one that tells the two kinds apart, 16 of the value.
  uint64_t low = 0;   // The value's other 64.

  auto operator<=>(const IndexEntry&) const = default;
  bool SharesKeyWith(const IndexEntry& other) const { return high >> 16 == other.high >> 16; }
  // The next greater entry.
  IndexEntry Next() const { return {low == UINT64_MAX ? high + 1 : high, low + 1}; }
};

// `term_hash`: Term::Hash(). `queue_id`: in canonical form.
IndexEntry TermEntry(uint64_t term_hash, std::string_view queue_id);
std::string QueueIdOf(const IndexEntry& term_entry);

// An entry of a queue group's log.
struct LogPosition {
  GroupId group;
  uint64_t index = 0;
  friend bool operator==(const LogPosition&, const LogPosition&) = default;
};
IndexEntry MessageEntry(std::string_view queue_id, LogPosition position);
LogPosition PlaceOf(const IndexEntry& message_entry);

// The stored form: sixteen bytes that sort in the same order.
std::string BytesOf(const IndexEntry& entry);
// A page of entries, in a layout that compresses well.
std::string PageOf(const std::vector<IndexEntry>& entries);

// Reads single entries from the bytes of a page, which must outlive it.
class IndexPage {
 public:
  explicit IndexPage(std::string_view bytes) : bytes_(bytes) {}
  size_t size() const { return bytes_.size() / sizeof(IndexEntry); }
  IndexEntry operator[](size_t position) const;
  // The position of the first entry that is not less than `entry`, or size().
  size_t LowerBound(const IndexEntry& entry) const;

 private:
  std::string_view bytes_;
};

}  // namespace holdfast::node
