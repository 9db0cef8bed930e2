// node/outbound/delivery/connect_probe.h
// Tests how far this node gets with a next hop: DNS, a connection, the greeting, EHLO, TLS and, on
// request, SMTP AUTH, or MAIL and RCPT for the postmaster. It sends no content. Nodes compare the
// result with the failure of an attempt.
// Threads: those of ProbeTarget's executor; the other functions are pure.
#pragma once

#include <boost/asio/awaitable.hpp>
#include <optional>

#include "node/outbound/delivery/attempt.h"
#include "node/outbound/delivery/failure_classes.h"
#include "node/outbound/delivery/route_probe.h"

namespace holdfast::node {

// Whether DNS did not answer, or no host sent a greeting.
bool ReachedNoHost(const AttemptReport& report);

// As in failure_classes.h, with the size and the route of this attempt.
std::optional<PathResult> PathFailureOf(const smtp::RecipientOutcome& one, const AttemptTask& task);

// Whether the node that made `probe` would not have had `failure`, and has reached a host or a
// final answer from DNS.
bool Overcomes(const PathResult& probe, const PathResult& failure);

// Without `task.connect`, kConnect means that DNS has named a host.
boost::asio::awaitable<PathResult> RunConnectProbe(ProbeTarget target, RouteProbeTask task);

}  // namespace holdfast::node
