// queue/state/kept_invariants.h
// The part of CheckInvariants() that covers kept copies. Internal to queue/state.
// Threads: any.
#pragma once

#include <string>
#include <vector>

#include "queue/state/tables.h"

namespace holdfast::queue {

// Recounts references, index and counters. Returns one line for each difference.
std::vector<std::string> CheckKeptInvariants(const TablesReader& reader);

}  // namespace holdfast::queue
