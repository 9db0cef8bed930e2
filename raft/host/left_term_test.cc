#include "raft/host/left_term.h"

#include <gtest/gtest.h>

namespace holdfast::raft {
namespace {

std::vector<NodeId> Nodes(uint64_t from, uint64_t to) {
  std::vector<NodeId> nodes;
  for (uint64_t node = from; node <= to; ++node) nodes.emplace_back(node);
  return nodes;
}
bool Block(std::set<NodeId> nodes, uint64_t voters) {
  return BlockMajorities(nodes, Nodes(1, voters), {});
}

TEST(BlockMajoritiesTest, EachMajorityHasOneOfThem) {
  EXPECT_TRUE(Block({NodeId{2}, NodeId{3}}, 3));
  EXPECT_FALSE(Block({NodeId{2}}, 3));
  EXPECT_TRUE(Block({NodeId{2}, NodeId{3}}, 4));
  EXPECT_FALSE(Block({NodeId{2}, NodeId{3}}, 5));
  EXPECT_TRUE(Block({NodeId{2}, NodeId{3}, NodeId{5}}, 5));
  EXPECT_TRUE(Block({NodeId{2}}, 2));
}

TEST(BlockMajoritiesTest, UntrustedClientsDoNotCount) {
  EXPECT_FALSE(Block({NodeId{2}, NodeId{9}}, 3));
  EXPECT_FALSE(BlockMajorities({NodeId{1}}, {}, {}));
}

// In a joint configuration, a committed entry is on a quorum of each half.
TEST(BlockMajoritiesTest, OneHalfOfAJointConfigurationIsEnough) {
  EXPECT_TRUE(BlockMajorities({NodeId{1}, NodeId{2}}, Nodes(1, 3), Nodes(3, 5)));
  EXPECT_TRUE(BlockMajorities({NodeId{4}, NodeId{5}}, Nodes(1, 3), Nodes(3, 5)));
  EXPECT_FALSE(BlockMajorities({NodeId{1}, NodeId{5}}, Nodes(1, 3), Nodes(3, 5)));
}

}  // namespace
}  // namespace holdfast::raft
