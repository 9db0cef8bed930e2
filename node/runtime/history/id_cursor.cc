#include "node/runtime/history/id_cursor.h"

#include <algorithm>

namespace holdfast::node {
namespace {

constexpr std::string_view kHighestId = "ZZZZZZZZZZZZZZZZ";
constexpr std::string_view kLowestId = "0000000000000000";
constexpr size_t kIdsReadAtOnce = 256;

}  // namespace

IdCursor::IdCursor(const Segments& segments, const std::vector<Term>& terms, Damage* damage)
    : damage_(damage) {
  for (const std::shared_ptr<const Segment>& segment : segments) {
    const std::string newest = segment->newest_id();
    if (newest.empty()) continue;
    for (const Term& term : terms) {
      readers_.push_back({segment, TermEntry(term.Hash(), kHighestId).high, TermEntry(0, newest)});
    }
  }
  std::ranges::make_heap(readers_, IsOlder);
}

absl::StatusOr<std::string> IdCursor::AtOrBelow(std::string_view id) {
  return Seek(TermEntry(0, id));
}

absl::StatusOr<std::string> IdCursor::Below(std::string_view id) {
  if (id == kLowestId) return std::string();
  return Seek(id.empty() ? Rank() : TermEntry(0, id).Next());
}

absl::StatusOr<std::string> IdCursor::Seek(Rank from) {
  while (!readers_.empty()) {
    const Reader& newest = readers_.front();
    if (newest.has_next && newest.next >= from) return QueueIdOf(newest.next);
    std::ranges::pop_heap(readers_, IsOlder);
    const absl::StatusOr<bool> has_more = Advance(readers_.back(), from);
    if (!has_more.ok()) {
      if (damage_ == nullptr) return has_more.status();
      damage_->emplace(readers_.back().segment->path(), has_more.status());
    }
    if (has_more.value_or(false)) {
      std::ranges::push_heap(readers_, IsOlder);
    } else {
      readers_.pop_back();
    }
  }
  return std::string();
}

absl::StatusOr<bool> IdCursor::Advance(Reader& reader, Rank from) {
  const IndexEntry first{reader.key | from.high, from.low};
  auto found = std::lower_bound(reader.buffer.begin(), reader.buffer.end(), first);
  if (found == reader.buffer.end() && !reader.at_end) {
    HOLDFAST_ASSIGN_OR_RETURN(reader.buffer, reader.segment->Find(first, kIdsReadAtOnce));
    reader.at_end = reader.buffer.size() < kIdsReadAtOnce;
    found = reader.buffer.begin();
  }
  if (found == reader.buffer.end()) return false;
  reader.next = {found->high ^ reader.key, found->low};
  reader.has_next = true;
  return true;
}

}  // namespace holdfast::node
