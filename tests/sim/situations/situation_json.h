// tests/sim/situations/situation_json.h
// Situations for the benchmark with real relays, which reads them in situations_model.py.
// Threads: pure.
#pragma once

#include <string>
#include <vector>

#include "tests/sim/situations/situation.h"

namespace holdfast::raft_test {

// An array with a line for each situation. Each flow includes its FlowTarget. Infinity is null.
std::string SituationsAsJson(const std::vector<Situation>& situations);

}  // namespace holdfast::raft_test
