#include "queue/schedule/paused_times.h"

#include <algorithm>
#include <utility>

namespace holdfast::queue {

PausedTimes::PausedTimes(std::vector<PausedSpan> spans) {
  std::sort(spans.begin(), spans.end(),
            [](const PausedSpan& one, const PausedSpan& other) { return one.from < other.from; });
  for (const PausedSpan& span : spans) {
    if (span.until <= span.from) continue;
    opens_ = std::max(opens_, span.opens.value_or(span.until));
    if (!spans_.empty() && span.from <= spans_.back().until) {
      spans_.back().until = std::max(spans_.back().until, span.until);
    } else {
      spans_.push_back(span);
    }
  }
}

absl::Time PausedTimes::MayBegin(absl::Time now) const { return std::max(now, opens_); }

absl::Time PausedTimes::After(absl::Time from, absl::Duration time) const {
  for (const PausedSpan& span : spans_) {
    if (span.until <= from) continue;
    const absl::Duration running = std::max(span.from - from, absl::ZeroDuration());
    if (time < running) break;
    time -= running;
    from = span.until;
  }
  return from + time;
}

}  // namespace holdfast::queue
