// raft/storage/recent_reads.h
// RecentReads caches repeated reads between writes to a store: the rows of a message during its
// attempt, or that a key range is empty. A writer must replace it with a new one.
// Threads: thread-compatible. Pure.
// Limits:  the rows take about `bytes_max`; the older half is dropped first. kRangesMax ranges.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "raft/storage/row_changes.h"

namespace holdfast::raft {

class RecentReads {
 public:
  // Null on a cache miss. Valid until the next Note().
  const RowChange* Find(const HashedKey& key) const {
    const RowChange* const row = newer_->Find(key);
    return row != nullptr ? row : older_->Find(key);
  }
  void Note(std::string_view key, std::string_view value, uint64_t bytes_max) {
    if (key.size() + value.size() > bytes_max / kLargestRowDivisor) return;
    if (newer_->bytes() >= bytes_max / 2) {
      older_ = std::exchange(newer_, std::make_unique<RowChanges>());
      newer_->Reserve(older_->size());
    }
    newer_->Change(key, value, /*is_new=*/false);
  }
  uint64_t bytes() const { return newer_->bytes() + older_->bytes(); }

  // Whether the store is known to have no row in [from, to). Always false for an unbounded range.
  bool KnowsNoneIn(std::string_view from, std::string_view to) const {
    const auto covers = [&](const Range& range) { return range.from <= from && to <= range.to; };
    return !to.empty() && std::any_of(empty_.begin(), empty_.end(), covers);
  }
  void NoteNoneIn(std::string_view from, std::string_view to) {
    if (empty_.size() >= kRangesMax) empty_.clear();
    empty_.push_back({std::string(from), std::string(to)});
  }

 private:
  static constexpr uint64_t kLargestRowDivisor = 16;
  static constexpr size_t kRangesMax = 16;
  struct Range {
    std::string from;
    std::string to;
  };

  std::unique_ptr<RowChanges> newer_ = std::make_unique<RowChanges>();
  std::unique_ptr<RowChanges> older_ = std::make_unique<RowChanges>();
  std::vector<Range> empty_;
};

}  // namespace holdfast::raft
