// tests/sim/situations/bound.h
// The bound of a flow is its time with a sender that knows all limits and keeps the default ceiling
// of connections. That sender serves transactional mail first, and flows of one priority equally.
// The bound is computed from the description alone.
// Threads: pure.
#pragma once

#include <vector>

#include "tests/sim/situations/situation.h"

namespace holdfast::raft_test {

// For each flow, when each of its messages arrives. INFINITY: it never does.
using Arrivals = std::vector<std::vector<double>>;

Arrivals BestArrivals(const Situation& situation);

// The time from submission to arrival that 95 % of a flow's messages keep.
double TimeOfFlow(const Flow& flow, const std::vector<double>& arrivals);

}  // namespace holdfast::raft_test
