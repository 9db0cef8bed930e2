// queue/schedule/route_backoffs.h
// RouteBackoffs tracks the backoff of routes (route_lookup.h) that fail although their destination
// is healthy: for example, a sender's smarthost is misspelt, or lacks the required TLS. They back
// off like hosts (health.h), while other mail for the destination continues.
// Threads: as its owner; pure.
// Limits:  routes_max routes; further ones are not tracked.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

#include "queue/schedule/health.h"

namespace holdfast::queue {

class RouteBackoffs {
 public:
  explicit RouteBackoffs(const HealthOptions& options, size_t routes_max = 10'000)
      : options_(options), routes_max_(routes_max) {}

  // Results of attempts. All times are since boot; `began`: when the attempt got its permit.
  void OnAnswered(const std::string& route) { WakeUp(route); }
  void OnNoHost(const std::string& route, const BackoffBounds& bounds, std::string why,
                absl::Duration began, absl::Duration now, uint64_t random_bits);

  // In the past if there is no backoff.
  absl::Duration BackoffUntil(const std::string& route, const BackoffBounds& bounds) const;
  std::string WhyOf(const std::string& route) const;  // The last error, or empty.

  // Ends the route's backoff.
  void WakeUp(const std::string& route);
  // Increases when a backoff ends early.
  uint64_t ended() const { return ended_; }

 private:
  const HealthOptions options_;
  const size_t routes_max_;
  uint64_t ended_ = 0;
  std::map<std::string, Health> backoffs_;  // Routes that failed since their last success.
};

}  // namespace holdfast::queue
