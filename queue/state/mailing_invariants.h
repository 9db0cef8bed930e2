// queue/state/mailing_invariants.h
// The part of CheckInvariants() that covers mailings. Internal to queue/state.
// Threads: any.
#pragma once

#include <string>
#include <vector>

#include "queue/state/tables.h"

namespace holdfast::queue {

// Recounts messages, batches and statistics, and checks indexes and the owners of bodies. Returns
// one line for each difference.
std::vector<std::string> CheckMailingInvariants(const TablesReader& reader);

}  // namespace holdfast::queue
