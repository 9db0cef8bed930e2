#include "queue/schedule/route_backoffs.h"

#include <utility>

namespace holdfast::queue {

void RouteBackoffs::OnNoHost(const std::string& route, const BackoffBounds& bounds, std::string why,
                             absl::Duration began, absl::Duration now, uint64_t random_bits) {
  auto found = backoffs_.find(route);
  if (found == backoffs_.end()) {
    if (backoffs_.size() >= routes_max_) {
      std::erase_if(backoffs_,
                    [&](const auto& one) { return one.second.BackoffUntil(bounds) <= now; });
    }
    if (backoffs_.size() >= routes_max_) return;
    found = backoffs_.try_emplace(route, options_).first;
  }
  found->second.OnUnreachable(options_, bounds, std::move(why), began, now, random_bits);
}

absl::Duration RouteBackoffs::BackoffUntil(const std::string& route,
                                           const BackoffBounds& bounds) const {
  if (route.empty() || backoffs_.empty()) return -absl::InfiniteDuration();
  const auto found = backoffs_.find(route);
  if (found == backoffs_.end()) return -absl::InfiniteDuration();
  // The attempts reached none of the alternative hosts, if there are any.
  return found->second.BackoffUntil({bounds.first, bounds.longest, false});
}

std::string RouteBackoffs::WhyOf(const std::string& route) const {
  const auto found = backoffs_.find(route);
  return found == backoffs_.end() ? "" : found->second.why();
}

void RouteBackoffs::WakeUp(const std::string& route) { ended_ += backoffs_.erase(route); }

}  // namespace holdfast::queue
