// node/outbound/limits/destination_limits.h
// Converts the policy's limits for destinations and next hops to the scheduler's form, and finds
// the rule that applies to a next hop.
// Threads: pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "node/replication/control/policy.h"
#include "queue/schedule/limit_key.h"
#include "queue/schedule/scheduler_types.h"

namespace holdfast::node {

struct NextHopSite;

queue::DestinationLimits LimitsOf(const PolicySnapshot& policy, std::string_view destination);
// For a next hop or stream; omits the limits that depend on the destination.
queue::DestinationLimits LimitsOf(const PolicySnapshot& policy, const queue::LimitKey& key);

// The most specific rule: for the host, its address, a parent domain, or all.
const NextHopSettings& NextHopRuleOf(const PolicySnapshot& policy, std::string_view host,
                                     std::string_view address);
// The NextHopLimits of a site, with its limits for this destination; see NextHops::For().
std::optional<queue::NextHopLimits> PlaceOf(const PolicySnapshot& policy,
                                            std::string_view destination, const NextHopSite& site);

// "192.0.2.1" for "[192.0.2.1]", "2001:db8::1" for "[IPv6:2001:db8::1]".
std::optional<std::string> AddressOfLiteral(std::string_view domain);

}  // namespace holdfast::node
