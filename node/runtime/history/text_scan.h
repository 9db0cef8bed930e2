// node/runtime/history/text_scan.h
// TextScan reads segments in sequence, newest first, and notes which messages have the fragments of
// text that a search needs. The search skips the others. A reply may be in any later segment than
// its message, so a scan lasts for all pages of a search.
//
//   scan.Resume(segments);                     for each page
//   id = scan.AtOrBelow(id);                   for each message
//   scan.Advance(id, criteria);                after each miss
//
// Threads: thread-compatible.
// Errors:  it goes on after what it cannot read, and notes that in damage().
// Limits:  `candidates_max` messages of about 25 bytes. With more, it may read segments again.
#pragma once

#include <absl/container/btree_map.h>

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "node/runtime/history/search_criteria.h"
#include "node/runtime/history/segment.h"
#include "queue/state/queue_types.h"

namespace holdfast::node {

struct TextScanLimits {
  size_t candidates_max = 400'000;  // More than a segment has.
  // A small step costs about as much as examining a few messages. So a search that ends before the
  // scan is of use has lost little.
  size_t small_step_bytes = 32 << 10;
  size_t large_step_bytes = 1 << 20;
};

class TextScan {
 public:
  TextScan(SearchCriteria::TextFilter filter, const TextScanLimits& limits);

  // `segments` must live until the page ends. The scan keeps no file open.
  void Resume(const Segments& segments);
  // The newest id up to `id` that is not ruled out; empty if there is none.
  std::string AtOrBelow(const std::string& id) const;
  // Reads one step, unless all segments that may concern `id` have been read.
  void Advance(const std::string& id, const SearchCriteria& criteria);

  const SearchCriteria::TextFilter& filter() const { return filter_; }
  const Damage& damage() const { return damage_; }
  size_t candidates() const { return candidates_.size(); }

 private:
  struct Source {
    std::string newest_id;
    const Segment* segment = nullptr;
    uint64_t* position = nullptr;  // In positions_.
  };

  bool InWindow(std::string_view id) const;
  void Note(const std::string& id, uint32_t fragments, const std::string& searched);

  const SearchCriteria::TextFilter filter_;
  const TextScanLimits limits_;
  std::map<std::weak_ptr<const Segment>, uint64_t, std::owner_less<>> positions_;
  std::vector<Source> sources_;  // By newest_id. The first `unread_` are not finished.
  size_t unread_ = 0;
  // The fragments that each message has, newest first.
  absl::btree_map<queue::QueueId, uint32_t, std::greater<>> candidates_;
  // Candidates up to floor_ and from ceiling_ on were evicted. Empty: none.
  std::string floor_;
  std::string ceiling_;
  Damage damage_;
};

}  // namespace holdfast::node
