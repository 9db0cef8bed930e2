// node/admin/explain/delay_reasons.h
// Finds what delays mail on this node now: limits, and destinations or next hops in backoff,
// according to the schedulers' permits. Other nodes may differ, so use it only for groups that this
// node leads.
// Threads: in the apply context.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "base/clock.h"
#include "node/admin/explain/wait_text.h"
#include "node/outbound/limits/share_exchange.h"
#include "queue/schedule/route_lookup.h"

namespace holdfast::node {

// Mail for a destination, with its sender if the route depends on that.
struct WaitingMail {
  std::string destination;
  std::optional<queue::Originator> mailer;
};

// The delays of such mail that is due and not being attempted, under the same keys.
Waits WaitsFor(const std::map<std::string, WaitingMail>& mail, ShareExchange& shares,
               const Clock& clock);

// A destination's mail without an open intent in groups that are led here.
struct ReadyMail {
  uint64_t units = 0;
  absl::Time next_due = absl::InfiniteFuture();
};

// The same for whole destinations, only where more mail is due than is being attempted.
Waits HeldUp(const std::map<std::string, ReadyMail>& ready, ShareExchange& shares,
             const Clock& clock);

// Whether attempts wait for a permit, or the host is unreachable. A limit that is merely reached
// delays nothing.
bool HoldsUpAnything(const ShareExchange::View& usage);

}  // namespace holdfast::node
