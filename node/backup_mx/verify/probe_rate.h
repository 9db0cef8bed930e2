// node/backup_mx/verify/probe_rate.h
// ProbeRate admits at most kProbesPerSecondMax probes in any second.
// Threads: thread-compatible; pure.
#pragma once

#include <absl/time/time.h>

#include <array>
#include <cstddef>

namespace holdfast::node {

// For each primary and node.
inline constexpr size_t kProbesPerSecondMax = 5;

class ProbeRate {
 public:
  ProbeRate() { starts_.fill(-absl::InfiniteDuration()); }

  // Times are since boot.
  bool Allows(absl::Duration now) const { return now - starts_[oldest_] >= absl::Seconds(1); }
  void Count(absl::Duration now) {
    starts_[oldest_] = now;
    oldest_ = (oldest_ + 1) % starts_.size();
  }
  // Whether a new object would behave the same.
  bool IsIdle(absl::Duration now) const {
    return now - starts_[(oldest_ + starts_.size() - 1) % starts_.size()] >= absl::Seconds(1);
  }

 private:
  std::array<absl::Duration, kProbesPerSecondMax> starts_;
  size_t oldest_ = 0;
};

}  // namespace holdfast::node
