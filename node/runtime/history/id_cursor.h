// node/runtime/history/id_cursor.h
// IdCursor reads from the index the ids of the messages that have any of some terms, newest first.
// It can skip, so that intersecting two cursors costs about as much as reading the shorter one.
// Threads: thread-compatible. Errors: those of the segments.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "node/runtime/history/search_terms.h"
#include "node/runtime/history/segment.h"

namespace holdfast::node {

class IdCursor {
 public:
  // With `damage`, an error is noted there, and the cursor goes on without that segment.
  IdCursor(const Segments& segments, const std::vector<Term>& terms, Damage* damage);

  // The newest such id; empty: there is none. `id` must not grow from call to call.
  absl::StatusOr<std::string> AtOrBelow(std::string_view id);
  // An empty `id` is above all others.
  absl::StatusOr<std::string> Below(std::string_view id);

 private:
  // An id as an index entry without a key. Smaller ones are newer.
  using Rank = IndexEntry;
  // One term in one segment.
  struct Reader {
    std::shared_ptr<const Segment> segment;
    uint64_t key = 0;
    Rank next;  // It has nothing newer left.
    bool has_next = false;
    std::vector<IndexEntry> buffer = {};
    bool at_end = false;
  };

  absl::StatusOr<std::string> Seek(Rank from);
  // False: the reader has nothing left.
  static absl::StatusOr<bool> Advance(Reader& reader, Rank from);
  static bool IsOlder(const Reader& a, const Reader& b) { return b.next < a.next; }

  Damage* damage_;
  std::vector<Reader> readers_;  // A heap, so a segment is read only when it may have the next id.
};

}  // namespace holdfast::node
