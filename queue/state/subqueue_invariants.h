// queue/state/subqueue_invariants.h
// Compares the rows of subqueues with a recount of the units. Only for invariants.cc.
// Threads: any; pure. Limits: reads all units, so it is for tests and offline checks.
#pragma once

#include <string>
#include <vector>

#include "queue/state/tables.h"

namespace holdfast::queue {

// One line for each violation.
std::vector<std::string> CheckSubqueueInvariants(const TablesReader& reader);

}  // namespace holdfast::queue
