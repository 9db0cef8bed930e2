// Puts known bugs back into whole nodes, one at a time (NodeMutation), and shows that seeds find
// each.
#include <gtest/gtest.h>

#include <cstdint>
#include <string>

#include "base/log.h"
#include "tests/sim/node_sim.h"

namespace holdfast::raft_test {
namespace {

using node::NodeMutation;

constexpr uint64_t kLevels = NodeSimOptions::kLevelsFromSeed;

struct NodeBug {
  NodeMutation mutation;
  const char* name;
  uint64_t seeds_max;  // Among so many, one must find it.
  uint64_t first_seed = 1;
  PartialKind partial = PartialKind::kNone;
};

class NodeMutationTest : public testing::TestWithParam<NodeBug> {
 protected:
  NodeMutationTest() { SetLogLevel(LogLevel::kError); }
};

TEST_P(NodeMutationTest, IsFoundBySeeds) {
  NodeSimOptions options;
  options.mutation = GetParam().mutation;
  options.partial = GetParam().partial;
  options.light_load = GetParam().first_seed == kLevels;
  options.only_resets = options.mutation == NodeMutation::kSettleWithinLease;
  options.heals = options.mutation != NodeMutation::kSkipForeign && !options.only_resets;
  options.rebuilds = options.mutation >= NodeMutation::kClearByQuorum &&
                     options.mutation <= NodeMutation::kRebuildUnasked;
  if (options.mutation == NodeMutation::kClearByQuorum) options.nodes = 5;
  std::string error;
  const uint64_t end = GetParam().first_seed + GetParam().seeds_max;
  for (options.seed = GetParam().first_seed; options.seed < end && error.empty(); ++options.seed) {
    error = RunNodeSimApart(options).error;
  }
  EXPECT_NE(error, "") << "no seed found it";
}

INSTANTIATE_TEST_SUITE_P(
    Bugs, NodeMutationTest,
    testing::Values(
        NodeBug{NodeMutation::kNoIntent, "NoIntent", 10},
        NodeBug{NodeMutation::kEndBodyWithEnqueue, "EndBodyWithEnqueue", 10},
        NodeBug{NodeMutation::kNoticeTwice, "NoticeTwice", 10},
        NodeBug{NodeMutation::kOfferUnknownAgain, "OfferUnknownAgain", 10},
        NodeBug{NodeMutation::kForgetReplays, "ForgetReplays", 10},
        NodeBug{NodeMutation::kOutcomeTwice, "OutcomeTwice", 20},
        NodeBug{NodeMutation::kSettleAtOnce, "SettleAtOnce", 10},
        NodeBug{NodeMutation::kForgetOutcomes, "ForgetOutcomes", 10},
        NodeBug{NodeMutation::kNoLease, "NoLease", 10},
        NodeBug{NodeMutation::kSettleWithinLease, "SettleWithinLease", 50},
        NodeBug{NodeMutation::kClearByQuorum, "ClearByQuorum", 40},
        NodeBug{NodeMutation::kKeepAcknowledgements, "KeepAcknowledgements", 30,
                NodeSimOptions::kRebuildsFromSeed},
        NodeBug{NodeMutation::kNoRebuildFence, "NoRebuildFence", 20},
        NodeBug{NodeMutation::kRebuildUnasked, "RebuildUnasked", 5},
        NodeBug{NodeMutation::kRaiseUnasked, "RaiseUnasked", 50, kLevels},
        NodeBug{NodeMutation::kSkipForeign, "SkipForeign", 300, kLevels},
        NodeBug{NodeMutation::kRaiseEarly, "RaiseEarly", 30, kLevels},
        NodeBug{NodeMutation::kAppendsOvertake, "AppendsOvertake", 5, 1, PartialKind::kBandwidth},
        NodeBug{NodeMutation::kNoReplicationWindow, "NoReplicationWindow", 5, 1,
                PartialKind::kBandwidth},
        NodeBug{NodeMutation::kNone, "ToleranceCountsVotes", 30, 1, PartialKind::kPromiseByVotes},
        NodeBug{NodeMutation::kNoForwarding, "NoForwarding", 20, 1, PartialKind::kLinkCut},
        NodeBug{NodeMutation::kNoRouteProbe, "NoRouteProbe", 5, 1, PartialKind::kNoOutbound},
        NodeBug{NodeMutation::kNoFencing, "NoFencing", 10, 1, PartialKind::kPolicyWhileAway},
        NodeBug{NodeMutation::kControlNotBridged, "ControlNotBridged", 10, 1,
                PartialKind::kPolicyBehindLink},
        NodeBug{NodeMutation::kFollowClockJumps, "FollowClockJumps", 5, 1,
                PartialKind::kClockJump}),
    [](const testing::TestParamInfo<NodeBug>& bug) { return std::string(bug.param.name); });

TEST(NodeSimTest, FindsAHalfLoadedList) {
  SetLogLevel(LogLevel::kError);
  NodeSimOptions options;
  options.tables = NodeSimOptions::Tables::kLoseRows;
  EXPECT_NE(RunNodeSim(options).error.find("not a whole committed load"), std::string::npos);
}

TEST(NodeSimTest, FindsMailboxesThatAreLostWithoutAnOutage) {
  SetLogLevel(LogLevel::kError);
  NodeSimOptions options;
  options.tables = NodeSimOptions::Tables::kHostWithoutOutage;
  options.seconds = 60;
  // In some seeds the cluster pauses the primary in time.
  std::string error;
  for (options.seed = 1; options.seed <= 10 && error.empty(); ++options.seed) {
    error = RunNodeSim(options).error;
  }
  EXPECT_NE(error.find("exists, but"), std::string::npos) << error;
}

TEST(NodeSimTest, FindsMailToASuppressedRecipient) {
  SetLogLevel(LogLevel::kError);
  NodeSimOptions options;
  options.suppression = NodeSimOptions::Suppression::kWrongStream;
  options.seconds = 60;
  EXPECT_NE(RunNodeSim(options).error.find("despite its row"), std::string::npos);
}

}  // namespace
}  // namespace holdfast::raft_test
