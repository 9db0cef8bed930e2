// node/outbound/paths/resolver_check.h
// ResolverCheck tells a domain that does not exist from a resolver that denies every name. It looks
// up, without the cache, other domains that recently accepted mail. While all of them are denied,
// no denial is final, and the node reports Problem::kResolverDenies. When one of them is found
// again, the node's cached denials are dropped.
//
// Threads:  owned by the apply context.
// Lifetime: everything given outlives it. Stop the apply context before destroying it.
// Limits:   one check runs at a time. A node that has seen no delivery since its start has no
//           domain to look up, and believes the denial.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "node/outbound/paths/connect_fault_monitor.h"

namespace holdfast::node {

class ResolverCheck {
 public:
  static constexpr size_t kLookupsMax = 3;
  static constexpr absl::Duration kResultLifetime = absl::Seconds(10);
  // A domain is looked up for so long after its last delivery, and until a fault has ended.
  static constexpr absl::Duration kDomainLifetime = absl::Hours(24);

  ResolverCheck(const NodeEnv& env, ConnectFaultMonitor& probes) : env_(env), probes_(probes) {}

  // For the deliveries of all nodes.
  void OnDelivered(const std::string& destination);
  // DNS has no host for the destination. Calls `go` once, when Doubts() has a result for it.
  void Await(const std::string& destination, std::function<void()> go);
  // Whether that denial must not be final now.
  bool Doubts(const std::string& destination) const;

  // Repeats a check that has failed.
  static constexpr absl::Duration kTickInterval = absl::Seconds(1);
  void Tick();

 private:
  // Times are Clock::SinceBoot().
  struct Domain {
    std::string name;
    absl::Duration delivered;
  };

  std::vector<std::string> DomainsOtherThan(const std::string& destination) const;
  bool HasResult() const { return env_.clock.SinceBoot() < checked_ + kResultLifetime; }
  void LookUpNext();
  void OnAnswer(bool is_denied);

  const NodeEnv env_;
  ConnectFaultMonitor& probes_;
  std::vector<Domain> recent_;      // The latest first; one more than kLookupsMax.
  std::vector<std::string> asked_;  // By the running check. Empty: none runs.
  size_t denied_ = 0;               // The first of `asked_`.
  std::vector<std::function<void()>> waiters_;
  absl::Duration checked_ = -absl::InfiniteDuration();
  bool denies_all_ = false;
  bool has_recovered_ = false;  // With the last check. Attempts may still have an older denial.
};

}  // namespace holdfast::node
