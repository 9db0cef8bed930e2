// node/runtime/history/segment.h
// A few hours of events with their own index. The newest segment is a Journal, which grows; a full
// one becomes a SealedSegment.
// Threads: thread-safe.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "base/strong_id.h"
#include "node/runtime/history/index_entry.h"
#include "proto/history_files.pb.h"

namespace holdfast::node {

class Segment {
 public:
  // Events of the entries first..last of a group's log, for VisitEvents().
  struct Run {
    uint64_t first = 0;
    uint64_t last = 0;
    std::string events;
  };

  virtual ~Segment() = default;

  // Entries of the index from `from` on that have its key, each once; at most `max`.
  virtual absl::StatusOr<std::vector<IndexEntry>> Find(IndexEntry from, size_t max) const = 0;
  // The group's first run that doesn't end before entry `index`.
  virtual absl::StatusOr<std::optional<Run>> ReadRun(GroupId group, uint64_t index) const = 0;
  // Visits about `bytes` of runs from `*position` on, which begins at 0, and advances it. Returns
  // whether more may follow. After an error, the next call tries what comes after the damage.
  using RunVisitor = std::function<absl::Status(std::string_view events)>;
  virtual absl::StatusOr<bool> Scan(uint64_t* position, size_t bytes,
                                    const RunVisitor& visit) const = 0;

  virtual const std::string& path() const = 0;
  // The newest message in its index; empty: there is none.
  virtual std::string newest_id() const = 0;
  // The range of the group's entries that have events; `first` is 0 if there are none.
  virtual history::GroupRange RangeOf(GroupId group) const = 0;
  // Later events are in other segments. InfiniteFuture while it grows.
  virtual absl::Time ended() const = 0;
  virtual uint64_t bytes() const = 0;
};

using Segments = std::vector<std::shared_ptr<const Segment>>;
// The first error in each file that a reader has skipped, by path.
using Damage = std::map<std::string, absl::Status>;

}  // namespace holdfast::node
