// node/runtime/history/covers.h
// Tracks how far a queue group's history goes, and its gaps. Gaps arise when a node was down, was
// replaced or could not write fast enough. Peers fill them (history::Gap, GroupCover).
// Threads: pure functions.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <functional>
#include <vector>

#include "proto/history_rows.pb.h"

namespace holdfast::node {

inline constexpr int kGapsMax = 100;

// Records first..last as a gap, unless the range is empty. Beyond kGapsMax, gaps are merged.
void AddGap(uint64_t first, uint64_t last, absl::Time to, history::GroupCover* cover);
// Everything up to `index` was seen.
void Reach(uint64_t index, absl::Time now, history::GroupCover* cover);
// The events of these entries are here now.
void FillGap(uint64_t first, uint64_t last, history::GroupCover* cover);
// Drops gaps that ended before `time`, whose events would have been pruned anyway.
void ForgetGaps(absl::Time time, history::GroupCover* cover);

// The first gap within first..last, or null.
const history::Gap* GapWithin(uint64_t first, uint64_t last, const history::GroupCover& cover);

// The part of first..last that this node has without a gap. It is empty if `last` < `first`.
struct EntryRange {
  uint64_t first = 0;
  uint64_t last = 0;
  bool empty() const { return last < first; }
};
EntryRange KnownPart(EntryRange asked, const history::GroupCover& cover);

}  // namespace holdfast::node
