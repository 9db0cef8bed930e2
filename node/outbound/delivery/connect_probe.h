// node/outbound/delivery/connect_probe.h
// Tests whether this node has a network path to a next hop: DNS, a connection, the greeting. It
// sends no mail and does not authenticate. A host that answers at all, even with a refusal, counts
// as reached.
// Threads: those of ProbeTarget's executor.
#pragma once

#include <boost/asio/awaitable.hpp>

#include "node/outbound/delivery/attempt.h"
#include "node/outbound/delivery/route_probe.h"

namespace holdfast::node {

// Whether the attempt failed in a way that RunConnectProbe() can reproduce: DNS did not answer, or
// no host sent a greeting.
bool ReachedNoHost(const AttemptReport& report);

// True also if DNS says for certain that there is no host, because that is an answer.
boost::asio::awaitable<bool> RunConnectProbe(ProbeTarget target, RouteProbeTask task);

}  // namespace holdfast::node
