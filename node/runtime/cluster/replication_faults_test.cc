#include "node/runtime/cluster/replication_faults.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

// Node 1 follows nodes 2 and 3.
class ReplicationFaultsTest : public testing::Test {
 protected:
  ReplicationFaultsTest() {
    groups_.emplace_back().leader = NodeId{2};
    for (peer_call::Beat* beat : {&second_, &third_}) {
      beat->set_ready(true);
      beat->add_groups()->add_members()->set_node_id(1);
    }
  }
  static void ReportStall(peer_call::Beat& leader) {
    leader.mutable_groups(0)->mutable_members(0)->set_stalled(true);
  }
  ReplicationFaults Find() const {
    return FindReplicationFaults(NodeId{1}, {NodeId{2}, NodeId{3}}, own_, groups_, beats_);
  }

  raft::ReplicationHealth own_;
  std::vector<raft::GroupStatus> groups_;
  peer_call::Beat second_;
  peer_call::Beat third_;
  const CurrentBeats beats_{{NodeId{2}, &second_}, {NodeId{3}, &third_}};
};

TEST_F(ReplicationFaultsTest, AFollowerRefusesMailOnlyIfAllReadyLeadersReportItsStall) {
  ReportStall(second_);
  EXPECT_EQ(Find().refusal, "");
  ReportStall(third_);
  EXPECT_EQ(Find().refusal, "replication to this node is stalled");
  second_.set_ready(false);
  third_.set_ready(false);
  EXPECT_EQ(Find().refusal, "");
}

TEST_F(ReplicationFaultsTest, ANodeIsStalledByItsOwnReportOrByALeaders) {
  EXPECT_TRUE(StalledNodes(groups_, beats_).empty());
  second_.mutable_fitness()->set_cannot_replicate(true);
  groups_[0].members[NodeId{3}].stalled = true;
  EXPECT_EQ(StalledNodes(groups_, beats_), (std::set{NodeId{2}, NodeId{3}}));
}

TEST_F(ReplicationFaultsTest, OnlyTheDivergentSideWithoutALeaderRefusesMail) {
  third_.mutable_fitness()->add_diverged(1);
  EXPECT_TRUE(Find().diverged.contains(NodeId{3}));
  EXPECT_EQ(Find().outvoted_by, NodeId{});
  groups_[0].leader = NodeId{};
  EXPECT_EQ(Find().outvoted_by, NodeId{3});
}

TEST_F(ReplicationFaultsTest, ADivergenceEndsWhenThePeerLeavesTheCluster) {
  own_.diverged = {{NodeId{3}, "evidence"}, {NodeId{9}, "of a former member"}};
  EXPECT_EQ(Find().diverged, (raft::Divergences{{NodeId{3}, "evidence"}}));
}

}  // namespace
}  // namespace holdfast::node
