#include "node/runtime/cluster/load_shedding.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

constexpr NodeId kNodeA{1};
constexpr NodeId kNodeB{2};
constexpr NodeId kNodeC{3};
using Peers = std::map<NodeId, PeerLoad>;

// Led by node 1.
raft::GroupStatus LedGroup(uint32_t id) {
  raft::GroupStatus status;
  status.group = GroupId{id};
  status.leading = true;
  status.leader = kNodeA;
  status.voters = {kNodeA, kNodeB, kNodeC};
  status.commit = 5000;
  for (const NodeId node : status.voters) {
    status.members[node].match = 5000;
    status.members[node].active = true;
  }
  return status;
}

std::vector<raft::GroupStatus> Groups(uint32_t count) {
  std::vector<raft::GroupStatus> groups;
  for (uint32_t id = 1; id <= count; ++id) groups.push_back(LedGroup(id));
  return groups;
}

LoadState Loaded(uint32_t permille) {
  LoadState state;
  state.permille = permille;
  state.overloaded = permille >= kOverloadedPermille;
  return state;
}

// Node 1, which has led its groups for long.
LoadShedding Old(const std::vector<raft::GroupStatus>& groups, LoadSheddingOptions options = {}) {
  LoadShedding shedding(kNodeA, options);
  EXPECT_TRUE(shedding.Next(groups, Loaded(0), {}, absl::ZeroDuration()).empty());
  return shedding;
}

TEST(LoadSheddingTest, TheLeastLoadedFollowerGetsAQuarterOfTheGroupsAtEachLook) {
  auto groups = Groups(8);
  LoadShedding shedding = Old(groups);
  const Peers peers{{kNodeB, {300, true}}, {kNodeC, {100, true}}};
  auto moves = shedding.Next(groups, Loaded(1200), peers, absl::Seconds(100));
  ASSERT_EQ(moves.size(), 2u);
  EXPECT_EQ(moves[0].target, kNodeC);
  EXPECT_EQ(moves[1].target, kNodeC);
  // What was asked for and is still led here is not asked for again.
  moves = shedding.Next(groups, Loaded(1200), peers, absl::Seconds(101));
  ASSERT_EQ(moves.size(), 2u);
  EXPECT_EQ(moves[0].group, GroupId{3});
  EXPECT_EQ(moves[1].target, kNodeC);
  // Four groups just given to node 3 weigh: node 2 has its turn.
  moves = shedding.Next(groups, Loaded(1200), peers, absl::Seconds(102));
  ASSERT_EQ(moves.size(), 2u);
  EXPECT_EQ(moves[0].target, kNodeB);
  EXPECT_EQ(moves[1].target, kNodeC);
}

TEST(LoadSheddingTest, NobodyThatIsLoadedNotMuchBetterBehindOrUnwillingGetsAnything) {
  auto groups = Groups(4);
  LoadShedding shedding = Old(groups);
  int second = 100;
  const auto nothing = [&](uint32_t own, const PeerLoad& peer) {
    return shedding.Next(groups, Loaded(own), {{kNodeB, peer}, {kNodeC, peer}},
                         absl::Seconds(++second));
  };
  EXPECT_TRUE(nothing(1200, {100, false}).empty());
  EXPECT_TRUE(nothing(2000, {800, true}).empty());
  EXPECT_TRUE(nothing(1050, {760, true}).empty());
  EXPECT_TRUE(nothing(900, {0, true}).empty());
  for (raft::GroupStatus& group : groups) group.members[kNodeB].match = 3999;
  for (raft::GroupStatus& group : groups) group.members[kNodeC].active = false;
  EXPECT_TRUE(nothing(1200, {100, true}).empty());
  for (raft::GroupStatus& group : groups) group.members[kNodeB].match = 5000;
  const auto moves = nothing(1200, {100, true});
  ASSERT_EQ(moves.size(), 1u);
  EXPECT_EQ(moves[0].target, kNodeB);
}

TEST(LoadSheddingTest, AGroupThatCameLatelyStays) {
  LoadShedding shedding(kNodeA, {});
  const Peers peers{{kNodeB, {0, true}}};
  const auto groups = Groups(1);
  for (int second = 100; second < 160; ++second) {
    EXPECT_TRUE(shedding.Next(groups, Loaded(1500), peers, absl::Seconds(second)).empty());
  }
  EXPECT_EQ(shedding.Next(groups, Loaded(1500), peers, absl::Seconds(160)).size(), 1u);
}

TEST(LoadSheddingTest, AHandOverThatFailedIsTriedAgainAndTheNumberOfMovesIsBounded) {
  const auto groups = Groups(1);
  LoadShedding shedding = Old(groups, {.moves_max = 3});
  const Peers peers{{kNodeB, {0, true}}};
  int moves = 0;
  for (int second = 100; second < 130; ++second) {
    moves +=
        static_cast<int>(shedding.Next(groups, Loaded(1500), peers, absl::Seconds(second)).size());
  }
  EXPECT_EQ(moves, 3);
  EXPECT_TRUE(shedding.Next(groups, Loaded(1500), peers, absl::Seconds(131)).empty());
  EXPECT_EQ(shedding.Next(groups, Loaded(1500), peers, absl::Seconds(161)).size(), 1u);
}

TEST(LoadSheddingTest, TurnedOffItMovesNothing) {
  const auto groups = Groups(4);
  LoadShedding shedding = Old(groups, {.enabled = false});
  EXPECT_TRUE(
      shedding.Next(groups, Loaded(1500), {{kNodeB, {0, true}}}, absl::Seconds(100)).empty());
}

}  // namespace
}  // namespace holdfast::node
