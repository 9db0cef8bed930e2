// node/outbound/suppression/recent_outcomes.h
// RecentOutcomes remembers, for each destination and user, when this node last delivered mail, and
// which of the last recipients were unknown. It serves the detection of mass failures
// (mass_failure.h).
//
// Threads: thread-safe.
// Limits:  kPairsMax pairs of destination and user; then the older half is forgotten.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include <bitset>
#include "base/mutex.h"
#include "node/outbound/suppression/mass_failure.h"

namespace holdfast::node {

class RecentOutcomes {
 public:
  static constexpr size_t kPairsMax = 10'000;

  using Flow = std::pair<std::string, std::string>;  // A destination and an EvidenceUser().
  struct Attempt {
    size_t delivered = 0;  // Recipients.
    size_t unknown = 0;
    int64_t ended_us = 0;
  };

  // `now` is by Clock::SinceBoot().
  void Add(const Flow& flow, const Attempt& attempt, absl::Duration now);
  // True for a few seconds after this node alone has seen enough for a mass failure. Bulk mail
  // waits meanwhile, or a fast receiver would refuse the whole list before the pause begins.
  bool AwaitsVerdict(const Flow& flow, absl::Duration now) const;
  // The times of the last kDeliveriesKept deliveries of each user, ascending.
  std::map<std::string, std::vector<int64_t>> DeliveriesTo(const std::string& destination) const;

 private:
  struct Pair {
    std::vector<int64_t> delivered_us;
    std::bitset<kMassFailureRecipientsMin> unknown;  // The newest recipient is bit 0.
    size_t recipients = 0;                           // Since the last wait.
    absl::Duration verdict_by = -absl::InfiniteDuration();
    uint64_t last_use = 0;
  };

  mutable Mutex mutex_;
  std::map<Flow, Pair> pairs_ ABSL_GUARDED_BY(mutex_);
  uint64_t uses_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace holdfast::node
