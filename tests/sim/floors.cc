#include "base/text.h"
#include "tests/raft/core/group_sim.h"
#include "tests/sim/floor.h"
#include "tests/sim/host_sim.h"
#include "tests/sim/mixed_sim.h"
#include "tests/sim/node_sim.h"
#include "tests/sim/refusal_sim.h"

namespace holdfast::raft_test {
namespace {

SimOptions CoreOptions(const FloorArguments& arguments) {
  SimOptions options;
  options.seed = arguments.seed;
  if (arguments.steps > 0) options.steps = arguments.steps;
  if (arguments.nodes > 0) options.nodes = arguments.nodes;
  if (arguments.voters > 0) options.voters = arguments.voters;
  options.mutation = static_cast<raft::Mutation>(arguments.mutation);
  return options;
}

HostSimOptions HostOptions(const FloorArguments& arguments) {
  HostSimOptions options;
  options.seed = arguments.seed;
  if (arguments.seconds > 0) options.seconds = arguments.seconds;
  options.nodes = arguments.nodes;
  options.trace = arguments.trace;
  using Members = HostSimOptions::Members;
  if (arguments.members > 0) options.members = Members::kChange;
  if (arguments.members == 0) options.members = Members::kStay;
  using Aim = HostSimOptions::Aim;
  if (arguments.aim >= 0) options.aim = arguments.aim > 0 ? Aim::kAlways : Aim::kNever;
  using Leaves = HostSimOptions::Leaves;
  if (arguments.leaves >= 0) {
    options.leaves = arguments.leaves > 0 ? Leaves::kAlways : Leaves::kNever;
  }
  if (arguments.resets >= 0) options.resets = arguments.resets > 0;
  options.mutation = static_cast<raft::HostMutation>(arguments.mutation);
  return options;
}

NodeSimOptions NodeOptions(const FloorArguments& arguments) {
  NodeSimOptions options;
  options.seed = arguments.seed;
  if (arguments.seconds > 0) options.seconds = arguments.seconds;
  options.nodes = arguments.nodes;
  options.trace = arguments.trace;
  using Members = NodeSimOptions::Members;
  if (arguments.members > 0) options.members = Members::kChange;
  if (arguments.members == 0) options.members = Members::kStay;
  if (arguments.partial >= 0) options.partial = static_cast<PartialKind>(arguments.partial);
  if (arguments.resets >= 0) options.resets = arguments.resets > 0;
  options.only_resets = arguments.resets == 2;
  options.mutation = static_cast<node::NodeMutation>(arguments.mutation);
  return options;
}

std::string SharedArguments(const FloorArguments& arguments) {
  return (arguments.members < 0 ? "" : format(" --members {}", arguments.members)) +
         (arguments.resets < 0 ? "" : format(" --resets {}", arguments.resets));
}

FloorOutcome OutcomeOf(const ClusterSimResult& result) {
  std::string tally = format("{:.0f} seconds", result.simulated_seconds);
  for (const auto& [what, count] : result.counts) tally += format(", {} {}", count, what);
  return FloorOutcome{result.error, result.hash, tally, result.simulated_seconds};
}

}  // namespace

Floor CoreFloor() {
  Floor floor;
  floor.name = "core";
  floor.run = [](const FloorArguments& arguments) {
    const SimResult result = RunSim(CoreOptions(arguments));
    return FloorOutcome{
        result.error, result.hash,
        format("{} committed, {} leaders, {} crashes, {} changes, {} snapshots", result.committed,
               result.leaders, result.crashes, result.conf_changes, result.snapshots)};
  };
  floor.replay = [](const FloorArguments& arguments) {
    const SimOptions options = CoreOptions(arguments);
    return format("--floor core --seed {} --steps {} --nodes {} --voters {} --mutation {}",
                  options.seed, options.steps, options.nodes, options.voters,
                  static_cast<int>(options.mutation));
  };
  return floor;
}

Floor HostFloor() {
  Floor floor;
  floor.name = "host";
  floor.run = [](const FloorArguments& arguments) {
    const HostSimResult result = RunHostSim(HostOptions(arguments));
    return FloorOutcome{
        result.error, result.hash,
        format("{} events, {} committed, {} answered, {} reads, {} elections, {} crashes, {} "
               "bodies elided, {} snapshots installed, {} disks lost ({} found out by others), {} "
               "changes of members, {} aimed faults, {} terms left, {} leases beside a new leader",
               result.events, result.committed, result.acknowledged, result.reads, result.elected,
               result.crashes, result.elided, result.installed, result.lost_disks, result.found_out,
               result.changes, result.aimed, result.left, result.overlaps)};
  };
  floor.replay = [](const FloorArguments& arguments) {
    const HostSimOptions options = HostOptions(arguments);
    const std::string aim = arguments.aim < 0 ? "" : format(" --aim {}", arguments.aim);
    const std::string leaves = arguments.leaves < 0 ? "" : format(" --leaves {}", arguments.leaves);
    return format("--floor host --seed {} --seconds {} --nodes {} --mutation {}{}{}{}",
                  options.seed, options.seconds, options.nodes, static_cast<int>(options.mutation),
                  SharedArguments(arguments), aim, leaves);
  };
  return floor;
}

Floor NodeFloor() {
  Floor floor;
  floor.name = "node";
  floor.run = [](const FloorArguments& arguments) {
    const NodeSimResult result = RunNodeSim(NodeOptions(arguments));
    return FloorOutcome{
        result.error, result.hash,
        format("{} events, {} elections, {} crashes, {} messages sent, {} acknowledged "
               "({} empty, {} of 25 MB), {} recipients delivered, {} failed, {} taken by remotes, "
               "{} attempts in doubt, {} "
               "recipients twice, {} messages offered again, {} changes of members, {} disks lost "
               "({} emptied, {} of these put back), {} builds installed, the level raised {} "
               "times, {} dots beside a new leader, {} rebuilds",
               result.events, result.elected, result.crashes, result.sent, result.acknowledged,
               result.empty, result.largest, result.delivered, result.failed, result.taken,
               result.doubts, result.repeats, result.offered_again, result.changes,
               result.lost_disks, result.wiped, result.put_back, result.installs, result.raises,
               result.overlaps, result.rebuilds),
        result.simulated_seconds};
  };
  floor.replay = [](const FloorArguments& arguments) {
    const NodeSimOptions options = NodeOptions(arguments);
    const std::string partial =
        arguments.partial < 0 ? "" : format(" --partial {}", arguments.partial);
    return format("--floor node --seed {} --seconds {} --nodes {} --mutation {}{}{}", options.seed,
                  options.seconds, options.nodes, static_cast<int>(options.mutation),
                  SharedArguments(arguments), partial);
  };
  return floor;
}

Floor MixedFloor() {
  Floor floor;
  floor.name = "mixed";
  floor.run = [](const FloorArguments& arguments) {
    return OutcomeOf(RunMixedSim({.seed = arguments.seed, .trace = arguments.trace}));
  };
  floor.replay = [](const FloorArguments& arguments) {
    return format("--floor mixed --seed {}", arguments.seed);
  };
  return floor;
}

Floor RefusalsFloor() {
  Floor floor;
  floor.name = "refusals";
  floor.run = [](const FloorArguments& arguments) {
    return OutcomeOf(
        RunRefusalSim(DrawRefusalScenario(arguments.seed), {.trace = arguments.trace}));
  };
  floor.replay = [](const FloorArguments& arguments) {
    return format("--floor refusals --seed {}", arguments.seed);
  };
  return floor;
}

}  // namespace holdfast::raft_test
