// tests/sim/situations/situation_run.h
// Runs a Situation against three whole nodes with the default policy and the product's timers, on
// the simulated clock. So the scheduler, the adaptive limits and the SMTP client are the real ones.
// Threads: one simulation at a time.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "tests/sim/situations/bound.h"
#include "tests/sim/situations/situation.h"

namespace holdfast::raft_test {

struct SituationRun {
  Arrivals arrivals = {};
  // For each limit, their times by the number of the refused node.
  std::vector<std::map<uint64_t, std::vector<double>>> refusals = {};
  double seconds = 0;      // Until the last arrival, or the time limit.
  std::string error = {};  // A violated guarantee, such as a bounce.
};

// It ends when all mail has arrived, or after `seconds_max`. `trace` prints each result.
SituationRun RunSituation(const Situation& situation, double seconds_max, bool trace = false);

}  // namespace holdfast::raft_test
