// tests/sim/situations/targets.h
// The targets of delivery in a Situation, and how a run compares with them. tests/sim/README.md
// states the targets.
// Threads: pure.
#pragma once

#include <string>
#include <vector>

#include "tests/sim/situations/situation.h"
#include "tests/sim/situations/situation_run.h"

namespace holdfast::raft_test {

// In seconds, as TimeOfFlow() counts.
struct FlowTarget {
  double bound = 0;
  double allowed = 0;
  bool is_limited = false;
};

// By flow.
std::vector<FlowTarget> TargetsOf(const Situation& situation);

// How long a run must last to show by how much it misses the targets.
double SecondsToRun(const Situation& situation, const std::vector<FlowTarget>& targets);

struct SituationVerdict {
  // The highest figure divided by its target. Above 1, the run has missed it.
  double time_ratio = 0;
  double reply_ratio = 0;
  std::string text;  // A line for each flow and limit.
};

SituationVerdict Compare(const Situation& situation, const std::vector<FlowTarget>& targets,
                         const SituationRun& run);

}  // namespace holdfast::raft_test
