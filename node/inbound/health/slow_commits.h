// node/inbound/health/slow_commits.h
// SlowCommits notices that a node's submissions keep coming close to the commit timeout, whatever
// the cause: a saturated link may have neither a long round trip nor much packet loss.
// Threads: thread-compatible; pure.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <deque>
#include <string>

#include "base/text.h"

namespace holdfast::node {

class SlowCommits {
 public:
  // Since the node started.
  struct Totals {
    uint64_t submissions = 0;
    absl::Duration waited;
  };

  // Once a second. Returns a warning, or "".
  std::string Add(const Totals& totals, absl::Duration timeout) {
    if (samples_.size() > kPeriods * kPeriodSamples) samples_.pop_front();
    samples_.push_back(totals);
    if (samples_.size() <= kPeriods * kPeriodSamples) return "";
    absl::Duration mean;
    for (size_t end = kPeriodSamples; end < samples_.size(); end += kPeriodSamples) {
      const Totals& first = samples_[end - kPeriodSamples];
      const uint64_t count = samples_[end].submissions - first.submissions;
      if (count == 0) return "";
      mean = (samples_[end].waited - first.waited) / count;
      if (mean < timeout * 0.7) return "";
    }
    return format(
        "its messages wait {:.1f} s for a quorum, and get 451 after {}; its link, or the disks, "
        "are too slow for the load",
        absl::ToDoubleSeconds(mean), absl::FormatDuration(timeout));
  }

 private:
  // A failover is over before the third period.
  static constexpr size_t kPeriods = 3;
  static constexpr size_t kPeriodSamples = 10;

  std::deque<Totals> samples_;
};

}  // namespace holdfast::node
