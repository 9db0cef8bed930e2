#include "queue/schedule/backoff.h"

#include <algorithm>
#include <optional>

namespace holdfast::queue {

using Why = PermitWait::Why;

absl::Duration BackoffOf(const LimitKey& destination, const Route& route,
                         const AttemptPermits& permits) {
  absl::Duration until = permits.BackoffUntil(destination, route.limits.backoff);
  until = std::max(until, permits.route_backoffs().BackoffUntil(route.name, route.limits.backoff));
  if (const std::optional<NextHopLimits>& next_hop = route.next_hop) {
    until = std::max(until, permits.BackoffUntil(next_hop->key, next_hop->limits.backoff));
    const PermitWait bar = permits.BarOf(next_hop->login);
    if (bar.why == Why::kBackoff) until = std::max(until, bar.until);
  }
  for (const std::string& name : route.bars) {
    const PermitWait bar = permits.BarOf(name);
    if (bar.why == Why::kBackoff) until = std::max(until, bar.until);
  }
  if (const ReceiverRoute* const to = route.receiver.get()) {
    until = std::max(until, permits.receivers().ClosedUntil(to->receiver.id, to->stream));
  }
  return until - permits.now();
}

std::string BackoffReason(const LimitKey& destination, const Route& route,
                          const AttemptPermits& permits) {
  const PermitWait own = permits.WaitAt(destination, route.limits);
  if (own.why == Why::kBackoff) return own.answer;
  if (std::string why = permits.route_backoffs().WhyOf(route.name); !why.empty()) return why;
  for (const std::string& name : route.bars) {
    if (const PermitWait bar = permits.BarOf(name); bar.why == Why::kBackoff) return bar.answer;
  }
  const std::optional<NextHopLimits>& next_hop = route.next_hop;
  if (!next_hop) return own.answer;
  const PermitWait bar = permits.BarOf(next_hop->login);
  return bar.why == Why::kBackoff ? bar.answer
                                  : permits.WaitAt(next_hop->key, next_hop->limits).answer;
}

}  // namespace holdfast::queue
