// queue/schedule/backoff.h
// Combines the backoffs that can block a route: that of the destination, of its next hop, of a
// rejected login, and of a route on which no host is found.
// Threads: functions of their arguments.
#pragma once

#include <absl/time/time.h>

#include <string>

#include "queue/schedule/attempt_permits.h"
#include "queue/schedule/limit_key.h"
#include "queue/schedule/route_lookup.h"

namespace holdfast::queue {

// The remaining backoff; not positive if there is none.
absl::Duration BackoffOf(const LimitKey& destination, const Route& route,
                         const AttemptPermits& permits);
// The error that caused it; may be empty.
std::string BackoffReason(const LimitKey& destination, const Route& route,
                          const AttemptPermits& permits);

}  // namespace holdfast::queue
