// smtp/dns/mx_lookup.h
// PlanRoute asks DNS what an MxPlan wants to know, and then what its hosts want themselves (DANE).
// It decides nothing.
// Threads: the resolver's io context.
// Limits:  those of MxPlanOptions; the resolver bounds the time of each lookup.
#pragma once

#include <cstdint>

#include "smtp/dns/mx_plan.h"
#include "smtp/dns/next_hop.h"
#include "smtp/dns/resolver.h"
#include "smtp/stream/asio.h"

namespace holdfast::smtp {

// `resolver` outlives the coroutine. `seed` shuffles hosts of equal preference: draw it anew each
// time, so that they share the load.
asio::awaitable<RoutePlan> PlanRoute(Resolver& resolver, Route route, MxPlanOptions options,
                                     uint64_t seed);

// After a failure to connect to a host of the plan. A configured name is then looked up anew.
void NoteNotReached(Resolver& resolver, const Route& route);

}  // namespace holdfast::smtp
