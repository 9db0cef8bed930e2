// node/admin/core/next_hop_names.h
// Names the next hop of queued mail from the policy and the host of its last attempt. Both are
// replicated, so every node finds the same name.
// Threads: pure functions.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "node/config/settings.h"
#include "node/replication/control/policy.h"
#include "queue/queue_view.h"

namespace holdfast::node {

// "mx1.example.net" or "192.0.2.1:587". `remote` is the host of the last attempt, as events name
// it: "mx1.example.net [192.0.2.1]:25". Empty if the route uses MX records and `remote` is empty.
std::string NextHopName(const RouteSettings& route, std::string_view remote);

// Whether `wanted` names the route's host or `remote`. It is a host name or an address, with or
// without a port, or ".example.net" for all hosts below that domain.
bool MatchesNextHop(std::string_view wanted, const RouteSettings& route, std::string_view remote);

}  // namespace holdfast::node
