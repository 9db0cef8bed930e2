// queue/schedule/paused_times.h
// PausedTimes holds the time spans in which delivery is paused. It includes past spans, because
// queued mail does not age during them.
// Threads: immutable; pure.
#pragma once

#include <absl/time/time.h>

#include <memory>
#include <optional>
#include <vector>

namespace holdfast::queue {

struct PausedSpan {
  absl::Time from;
  absl::Time until;
  // When attempts may begin, if not at `until`.
  std::optional<absl::Time> opens = std::nullopt;
};

class PausedTimes {
 public:
  // In any order; they may overlap.
  explicit PausedTimes(std::vector<PausedSpan> spans);

  // When attempts may begin: `now`, or the end of the last pause. A pause that starts in the future
  // already applies, because another node's clock set it.
  absl::Time MayBegin(absl::Time now) const;
  // The time at which `time` has elapsed since `from`, not counting pauses.
  absl::Time After(absl::Time from, absl::Duration time) const;

  const std::vector<PausedSpan>& spans() const { return spans_; }

 private:
  std::vector<PausedSpan> spans_;  // Sorted and disjoint.
  absl::Time opens_ = absl::InfinitePast();
};

// The same, where `paused` may be null.
inline absl::Time After(const std::shared_ptr<const PausedTimes>& paused, absl::Time from,
                        absl::Duration time) {
  return paused == nullptr ? from + time : paused->After(from, time);
}

}  // namespace holdfast::queue
