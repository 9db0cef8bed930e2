// node/outbound/limits/pause_lookup.h
// Finds the pauses that apply to mail: those of its destination, its next hop if known
// (next_hops.h), its sender and its user.
// Threads: pure functions; `next_hops` belongs to the apply context.
#pragma once

#include <absl/time/time.h>

#include <memory>
#include <string_view>

#include "node/outbound/limits/next_hops.h"
#include "node/replication/control/pauses.h"
#include "node/replication/control/policy.h"
#include "queue/schedule/paused_times.h"
#include "queue/schedule/route_lookup.h"

namespace holdfast::node {

// The past and present pauses of this mail; nullptr if there are none.
// `by_node`: see Pauses::AddSpans().
std::shared_ptr<const queue::PausedTimes> PausedTimesOf(const PolicySnapshot& policy,
                                                        const NextHops& next_hops,
                                                        std::string_view destination,
                                                        const queue::Originator& originator,
                                                        bool by_node = true);

// The active pause of this mail that opens last, or nullptr. It lives as long as `policy`. If
// `mailer` is nullptr, only pauses for all senders count.
const Pause* PauseOf(const PolicySnapshot& policy, const NextHops& next_hops,
                     std::string_view destination, const queue::Originator* originator,
                     absl::Time now);

}  // namespace holdfast::node
