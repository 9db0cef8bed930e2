// tests/sim/refusal_sim.h
// Runs a RefusalScenario against a DefaultCluster, and checks that evidence decides whether mail
// bounces. tests/sim/README.md lists the checks.
// Threads: one simulation at a time.
#pragma once

#include <cstdint>
#include <string>

#include "tests/sim/default_cluster.h"
#include "tests/sim/refusal_scenario.h"

namespace holdfast::raft_test {

struct RefusalSimOptions {
  bool trace = false;
  // These show that the checks can fail.
  bool pause_when_refused = true;
  std::string more_policy = {};
};

ClusterSimResult RunRefusalSim(const RefusalScenario& scenario,
                               const RefusalSimOptions& options = {});

}  // namespace holdfast::raft_test
