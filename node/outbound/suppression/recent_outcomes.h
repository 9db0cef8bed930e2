// node/outbound/suppression/recent_outcomes.h
// RecentOutcomes remembers, for each EvidenceScope and user, when this node last delivered mail,
// and which of the last recipients were unknown. It serves the detection of mass failures
// (mass_failure.h).
//
// Threads: thread-safe.
// Limits:  kPairsMax pairs of scope and user; then the older half is forgotten.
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
  static constexpr size_t kPairsMax = 40'000;
  static constexpr absl::Duration kVerdictWait = absl::Seconds(12);  // Four kEvidenceSettleTime.

  using Flow = std::pair<std::string, std::string>;  // A list's name and an EvidenceUser().
  struct Attempt {
    size_t delivered = 0;  // Recipients.
    size_t unknown = 0;
    int64_t ended_us = 0;
    size_t refused_by_host = 0;  // They count like `unknown`, but only for the host.
  };

  // Only a domain's outcomes are kept for each user.
  static Flow FlowOf(const EvidenceScope& scope, const std::string& user = {}) {
    return {scope.ListName(), scope.is_domain() ? user : ""};
  }

  // `now` is by Clock::SinceBoot().
  void Add(const Receiver& receiver, const std::string& user, const Attempt& attempt,
           absl::Duration now);
  // True for a few seconds after this node alone has seen enough for a mass failure. Meanwhile a
  // domain's bulk mail waits, and a host's refusals are deferred. Otherwise a fast receiver would
  // bounce the whole list before the pause begins.
  bool AwaitsVerdict(const Flow& flow, absl::Duration now) const;
  // The times of the last kDeliveriesKept deliveries of each user, ascending.
  std::map<std::string, std::vector<int64_t>> DeliveriesTo(const std::string& list) const;

  // Receiver::has_other_hosts, by the last lookup that led there. A reused connection has none.
  void SetHasOtherHosts(const std::string& host, bool has_others);
  bool HasOtherHosts(const std::string& host) const;
  // For an avoided host: true once in each interval, but not at the first call.
  bool TakeTrial(const Flow& flow, absl::Duration interval, absl::Duration now);

 private:
  struct Pair {
    std::vector<int64_t> delivered_us;
    std::bitset<kMassFailureRecipientsMin> unknown;  // The newest recipient is bit 0.
    size_t recipients = 0;                           // Since the last wait.
    absl::Duration verdict_by = -absl::InfiniteDuration();
    absl::Duration last_delivery = -absl::InfiniteDuration();
    absl::Duration next_trial = absl::InfiniteDuration();
    std::string refused_domain;  // Of a host since its last delivery; "*" for several.
    bool has_other_hosts = false;
    uint64_t last_use = 0;

    void Count(const Attempt& attempt, absl::Duration now);
    bool BeginWait(bool is_domain, absl::Duration now);
  };

  Pair& Use(const Flow& flow) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  mutable Mutex mutex_;
  std::map<Flow, Pair> pairs_ ABSL_GUARDED_BY(mutex_);
  uint64_t uses_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace holdfast::node
