#include "raft/host/left_term.h"

#include <gtest/gtest.h>

namespace holdfast::raft {
namespace {

std::vector<NodeId> Nodes(uint64_t from, uint64_t to) {
  std::vector<NodeId> nodes;
  for (uint64_t node = from; node <= to; ++node) nodes.emplace_back(node);
  return nodes;
}
bool Fence(std::set<NodeId> nodes, uint64_t voters) {
  return FencesLeader(nodes, Nodes(1, voters), {});
}

TEST(FencesLeaderTest, EachMajorityHasOneOfThem) {
  EXPECT_TRUE(Fence({NodeId{2}, NodeId{3}}, 3));
  EXPECT_FALSE(Fence({NodeId{2}}, 3));
  EXPECT_TRUE(Fence({NodeId{2}, NodeId{3}, NodeId{4}}, 4));
  EXPECT_FALSE(Fence({NodeId{2}, NodeId{3}}, 5));
  EXPECT_TRUE(Fence({NodeId{2}, NodeId{3}, NodeId{5}}, 5));
}

TEST(FencesLeaderTest, OnlyVotersCount) {
  EXPECT_FALSE(Fence({NodeId{2}, NodeId{9}}, 3));
  EXPECT_FALSE(FencesLeader({NodeId{1}}, {}, {}));
}

// Leader 1 has not applied the removal of node 3, or of node 5, and still commits with it.
TEST(FencesLeaderTest, HalfOfTheVotersIsNotEnough) {
  EXPECT_FALSE(Fence({NodeId{2}}, 2));
  EXPECT_FALSE(Fence({NodeId{2}, NodeId{3}}, 4));
}

// A leader that has not applied the joint configuration commits with the outgoing voters alone.
TEST(FencesLeaderTest, AJointConfigurationNeedsBothHalves) {
  EXPECT_FALSE(FencesLeader({NodeId{1}, NodeId{2}}, Nodes(1, 3), Nodes(3, 5)));
  EXPECT_FALSE(FencesLeader({NodeId{4}, NodeId{5}}, Nodes(1, 3), Nodes(3, 5)));
  EXPECT_TRUE(FencesLeader({NodeId{2}, NodeId{3}, NodeId{4}}, Nodes(1, 3), Nodes(3, 5)));
}

}  // namespace
}  // namespace holdfast::raft
