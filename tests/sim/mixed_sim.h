// tests/sim/mixed_sim.h
// Runs three whole nodes with the default retry and pause settings against MixedHosts, while
// MixedChecker, MailChecker and HostChecker watch. tests/sim/README.md describes a run.
// Threads: one simulation at a time, because the timers' clock is the process's.
#pragma once

#include <cstdint>
#include <string>

#include "node/common/node_mutation.h"
#include "tests/sim/default_cluster.h"
#include "tests/sim/mixed_checker.h"

namespace holdfast::raft_test {

struct MixedSimOptions {
  // Divided by four, a remainder of 0 gives a nearly idle run. A remainder of 2 adds crashes and
  // leader changes, and then delays are not checked. Every other such seed has a mass failure.
  uint64_t seed = 1;
  bool trace = false;
  // These show that each check can fail.
  node::NodeMutation mutation = node::NodeMutation::kNone;
  bool pause_when_refused = true;
  std::string more_policy = {};
  MixedChecks checks = {};
};

ClusterSimResult RunMixedSim(const MixedSimOptions& options);

}  // namespace holdfast::raft_test
