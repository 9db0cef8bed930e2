// tests/sim/policy_checker.h
// PolicyChecker knows since when each version of the policy has been in effect on any node. It
// checks that a node's knowledge is seconds old at most when it accepts or delivers mail.
// Threads: one. Times are the loop's.
#pragma once

#include <absl/time/time.h>

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>

#include "base/text.h"

namespace holdfast::raft_test {

class PolicyChecker {
 public:
  // What the documentation promises, and a tenth more for clocks that drift.
  static absl::Duration AgeMax(absl::Duration election_min) {
    return 1.1 * std::max(absl::Seconds(30), 10 * election_min);
  }
  static absl::Duration SuspensionMin(absl::Duration election_min) {
    return 1.1 * std::max(absl::Seconds(2), election_min);
  }

  void OnApplied(uint64_t version, absl::Duration now) { applied_at_.try_emplace(version, now); }

  // Empty, unless a later policy than `version` was in effect before `known_at`.
  std::string Check(uint64_t version, absl::Duration known_at, absl::Duration now) const {
    const auto next = applied_at_.upper_bound(version);
    if (next == applied_at_.end() || next->second >= known_at) return "";
    return format("under policy {}, which was replaced {} ago", version,
                  absl::FormatDuration(absl::Trunc(now - next->second, absl::Milliseconds(1))));
  }

 private:
  std::map<uint64_t, absl::Duration> applied_at_;
};

}  // namespace holdfast::raft_test
