// node/admin/overview/rejection_counts.h
// RejectionCounts counts the mail that this node has rejected, by reason: by minute for a day, and
// by hour for 30 days. Anybody can cause rejections, so they are not replicated;
// rejection_series.h adds up the counts of all nodes.
//
// Threads: thread-safe; no clock.
// Limits:  one number for each reason and interval, whatever clients send.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "base/mutex.h"

namespace holdfast::figures {
class SavedRejections;
}

namespace holdfast::node {

class RejectionCounts {
 public:
  explicit RejectionCounts(absl::Time begins) : begins_(begins) {}

  // `reason`: a name of smtp/protocol/refusal_reason.h.
  void Count(absl::Time at, std::string_view reason, bool temporary);

  void Load(const figures::SavedRejections& saved);
  void Save(figures::SavedRejections* saved) const;
  // Fills `steps` and `begins_us`. `from` is in seconds since 1970.
  void Sum(int64_t from, uint32_t step_seconds, uint32_t steps,
           figures::SavedRejections* sum) const;

 private:
  struct Tally {
    uint64_t count = 0;
    uint64_t temporary = 0;
  };
  // By the number of the interval, and then by reason.
  using Intervals = std::map<int64_t, std::map<std::string, Tally, std::less<>>>;

  static void Add(int64_t number, std::string_view reason, Tally tally, size_t intervals_max,
                  Intervals* to);

  mutable Mutex mutex_;
  absl::Time begins_ ABSL_GUARDED_BY(mutex_);
  Intervals minutes_ ABSL_GUARDED_BY(mutex_);
  Intervals hours_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::node
