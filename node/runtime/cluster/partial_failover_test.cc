#include "node/runtime/cluster/partial_failover.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

// Node 1 leads groups 1 and 2.
class PartialFailoverTest : public ::testing::Test {
 protected:
  using Moves = std::map<uint32_t, uint64_t>;  // Group to node.

  PartialFailoverTest() {
    for (const uint32_t number : {1U, 2U, 3U}) {
      raft::GroupStatus& group = groups_.emplace_back();
      group.group = GroupId{number};
      group.leading = number < 3;
      group.members[NodeId{2}].active = group.members[NodeId{3}].active = true;
    }
  }
  Moves After(absl::Duration wait) {
    now_ += wait;
    const auto choose = [this](const raft::GroupStatus&, bool fit_only,
                               const std::set<NodeId>& among) {
      for (const NodeId node : {NodeId{2}, NodeId{3}}) {
        if ((!fit_only || fit_.contains(node)) && (among.empty() || among.contains(node))) {
          return node;
        }
      }
      return NodeId{};
    };
    Moves moves;
    for (const FailoverMove& move : failover_.Next(groups_, faults_, choose, now_)) {
      moves[move.group.value()] = move.target.value();
    }
    return moves;
  }

  PartialFailover failover_;
  std::vector<raft::GroupStatus> groups_;
  LeaderFaults faults_;
  std::set<NodeId> fit_ = {NodeId{2}, NodeId{3}};
  absl::Duration now_;
};

TEST_F(PartialFailoverTest, ANodeWithoutSecretsLeadsOnlyIfNobodyIsBetter) {
  EXPECT_EQ(After(absl::Seconds(1)), Moves());
  faults_.no_secrets = true;
  fit_.clear();
  EXPECT_EQ(After(absl::Seconds(1)), Moves());
  fit_ = {NodeId{3}};
  EXPECT_EQ(After(absl::Seconds(1)), (Moves{{1, 3}, {2, 3}}));
  EXPECT_TRUE(failover_.WantsRetry(GroupId{1}, now_));
  EXPECT_FALSE(failover_.WantsRetry(GroupId{3}, now_));
}

TEST_F(PartialFailoverTest, GroupsGoToANodeThatHasReachedTheNextHop) {
  faults_.outbound = {"no path", {NodeId{3}}, {}};
  EXPECT_EQ(After(absl::Seconds(1)), (Moves{{1, 3}, {2, 3}}));
}

TEST_F(PartialFailoverTest, OneBlockedNextHopMovesItsGroupNowAndThen) {
  faults_.outbound = {"", {NodeId{3}}, {{GroupId{2}, {NodeId{3}}}}};
  fit_.clear();
  EXPECT_EQ(After(absl::Seconds(1)), (Moves{{2, 3}}));
  EXPECT_TRUE(failover_.WantsRetry(GroupId{2}, now_));
  EXPECT_EQ(After(absl::Minutes(4)), Moves());
  EXPECT_FALSE(failover_.WantsRetry(GroupId{2}, now_));
  EXPECT_EQ(After(absl::Minutes(1)), (Moves{{2, 3}}));
}

TEST_F(PartialFailoverTest, ABrokenLinkCountsWhenItLastsAndRaftAgrees) {
  faults_.unreachable = {NodeId{2}};
  fit_ = {NodeId{3}};
  groups_[0].members[NodeId{2}].active = false;
  EXPECT_EQ(After(absl::Seconds(1)), Moves());
  EXPECT_EQ(After(absl::Seconds(2)), (Moves{{1, 3}}));
  EXPECT_FALSE(failover_.WantsRetry(GroupId{1}, now_));
}

TEST_F(PartialFailoverTest, AGroupThatLeftBeforeTheFaultWasFoundIsRetriedToo) {
  EXPECT_TRUE(failover_.NoteDeparted(groups_, faults_, now_).empty());
  faults_.outbound = {"", {NodeId{3}}, {{GroupId{2}, {NodeId{3}}}, {GroupId{3}, {NodeId{3}}}}};
  EXPECT_EQ(failover_.NoteDeparted(groups_, faults_, now_), std::vector<GroupId>{GroupId{3}});
  EXPECT_TRUE(failover_.WantsRetry(GroupId{3}, now_));
  EXPECT_FALSE(failover_.WantsRetry(GroupId{2}, now_));
}

}  // namespace
}  // namespace holdfast::node
