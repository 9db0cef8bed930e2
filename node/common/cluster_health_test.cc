#include "node/common/cluster_health.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

admin::ClusterStatusResponse HealthyCluster(uint64_t nodes) {
  admin::ClusterStatusResponse cluster;
  admin::ClusterGroup& group = *cluster.add_groups();
  group.set_leader_node_id(1);
  for (uint64_t id = 1; id <= nodes; ++id) {
    admin::ClusterNode& node = *cluster.add_nodes();
    node.set_node_id(id);
    node.set_state(admin::UP);
    admin::ClusterMember& member = *group.add_members();
    member.set_node_id(id);
    member.set_active(true);
  }
  return cluster;
}

TEST(ClusterHealth, FaultToleranceCountsService) {
  using Node = admin::ClusterNode;
  struct Row {
    void (*fault)(Node&);
    std::vector<int> failures;  // Of five nodes, with the fault on one, two, and so on.
  };
  const Row rows[] = {
      {[](Node& one) { one.set_state(admin::SILENT); }, {1, 0, -1}},
      {[](Node& one) { one.set_stalled(true); }, {1, 0, -1}},
      {[](Node& one) { one.set_disk_reserve_bytes(1); }, {1, 0, -1}},
      {[](Node& one) { one.set_store_damaged(true); }, {1, 0, 0}},
      {[](Node& one) { one.add_problems()->set_kind("replication_stalled"); }, {1, 0, 0}},
      {[](Node& one) { one.set_state(admin::DRAINING); }, {2, 2, 1, 0, -1}},
      {[](Node& one) { one.set_state(admin::NOT_READY); }, {2, 2, 1, 0, -1}},
      {[](Node& one) { one.set_cannot_lead("no path"); }, {2, 2, 1, 0, -1}},
      {[](Node& one) { one.add_unreachable_node_ids(5); }, {2, 1, 1, 1}},
  };
  for (const Row& row : rows) {
    admin::ClusterStatusResponse cluster = HealthyCluster(5);
    for (int i = 0; i < std::ssize(row.failures); ++i) {
      row.fault(*cluster.mutable_nodes(i));
      const FaultTolerance tolerance = FaultToleranceOf(cluster);
      EXPECT_EQ(tolerance.failures, row.failures[i]) << cluster.ShortDebugString();
      EXPECT_EQ(tolerance.is_critical(), row.failures[i] < 1);
    }
  }
  EXPECT_FALSE(FaultToleranceOf(HealthyCluster(1)).is_critical());
}

TEST(ClusterHealth, AWorkingNodeIsRemovedBeforeAFailedOneOnlyByForce) {
  admin::ClusterStatusResponse cluster = HealthyCluster(5);
  cluster.mutable_nodes(4)->set_state(admin::SILENT);
  EXPECT_FALSE(JudgeNodeCommand(cluster, NodeCommand::kRemove, 1, false).ok());
  EXPECT_TRUE(JudgeNodeCommand(cluster, NodeCommand::kRemove, 1, true).value().ends_with("1 to 0"));
  EXPECT_EQ(JudgeNodeCommand(cluster, NodeCommand::kRemove, 5, false).value(), "");
  EXPECT_EQ(JudgeNodeCommand(cluster, NodeCommand::kDrain, 1, false).value(), "");
}

TEST(ClusterHealth, AWorkingNodeIsReplacedBeforeAFailedOneOnlyByForce) {
  admin::ClusterStatusResponse cluster = HealthyCluster(3);
  EXPECT_EQ(JudgeNodeCommand(cluster, NodeCommand::kReplace, 1, false).value(), "");
  cluster.mutable_nodes(2)->set_state(admin::SILENT);
  EXPECT_FALSE(JudgeNodeCommand(cluster, NodeCommand::kReplace, 1, false).ok());
  EXPECT_TRUE(JudgeNodeCommand(cluster, NodeCommand::kReplace, 1, true).ok());
  EXPECT_TRUE(JudgeNodeCommand(cluster, NodeCommand::kReplace, 3, false).ok());
  EXPECT_TRUE(JudgeNodeCommand(cluster, NodeCommand::kReplace, 0, false).ok());
}

TEST(ClusterHealth, ALostQuorumNamesTheRunbookForItsCause) {
  using Node = admin::ClusterNode;
  struct Row {
    void (*second_fault)(Node&);
    std::string_view runbook;
  };
  const Row rows[] = {
      {[](Node& one) { one.set_state(admin::SILENT); }, "lost-majority.md"},
      {[](Node& one) { one.set_rebuild_steps_left(5); }, "lost-majority.md"},
      {[](Node& one) { one.set_non_voter(true); }, "lost-majority.md"},
      {[](Node& one) { one.set_stalled(true); }, "stalled-replication.md"},
      {[](Node& one) {
         one.set_stalled(true);
         one.add_diverged_node_ids(1);
       },
       "divergent-replicas.md"},
  };
  for (const Row& row : rows) {
    admin::ClusterStatusResponse cluster = HealthyCluster(3);
    cluster.mutable_groups(0)->Clear();
    cluster.mutable_nodes(2)->set_state(admin::SILENT);
    EXPECT_EQ(QuorumLoss(cluster), "");
    row.second_fault(*cluster.mutable_nodes(1));
    EXPECT_TRUE(QuorumLoss(cluster).ends_with(row.runbook)) << cluster.ShortDebugString();
  }
}

TEST(ClusterHealth, GroupsThatLackDifferentVotersKeepTheirQuorums) {
  admin::ClusterStatusResponse cluster = HealthyCluster(3);
  *cluster.add_groups() = HealthyCluster(3).groups(0);
  cluster.mutable_groups(1)->set_group(1);
  for (const int i : {0, 1}) cluster.mutable_groups(i)->mutable_members(i + 1)->set_active(false);
  EXPECT_EQ(FaultToleranceOf(cluster).failures, 0);
  EXPECT_EQ(QuorumLoss(cluster), "");
}

TEST(ClusterHealth, ARestartNeedsAQuorumOfOtherVoters) {
  EXPECT_NE(WhyIndispensable(HealthyCluster(1), 1), "");
  EXPECT_NE(WhyIndispensable(HealthyCluster(2), 1), "");
  admin::ClusterStatusResponse cluster = HealthyCluster(3);
  EXPECT_EQ(WhyIndispensable(cluster, 1), "");
  cluster.mutable_groups(0)->mutable_members(2)->set_learner(true);
  EXPECT_NE(WhyIndispensable(cluster, 1), "");
  EXPECT_EQ(WhyIndispensable(cluster, 3), "");
  EXPECT_FALSE(HasCaughtUp(cluster, 3));
}

TEST(ClusterHealth, AStoreOnlyNodeIsHealthyButNoSubstitute) {
  admin::ClusterStatusResponse cluster = HealthyCluster(3);
  cluster.mutable_nodes(2)->set_state(admin::NOT_READY);
  EXPECT_NE(ClusterProblem(cluster, 0), "");
  cluster.mutable_nodes(2)->set_store_only(true);
  EXPECT_EQ(ClusterProblem(cluster, 0), "");
  cluster.mutable_nodes(1)->set_store_only(true);
  EXPECT_EQ(WhyIndispensable(cluster, 1), "node 1 is the only one that accepts mail");
}

TEST(ClusterHealth, AStalledReplicaPreventsTheRestartOfOtherNodes) {
  admin::ClusterStatusResponse cluster = HealthyCluster(3);
  EXPECT_EQ(SpareVoters(cluster.groups(0)), 1);
  cluster.mutable_groups(0)->mutable_members(1)->set_stalled(true);
  EXPECT_EQ(SpareVoters(cluster.groups(0)), 0);
  EXPECT_FALSE(HasCaughtUp(cluster, 2));
  EXPECT_EQ(ClusterProblem(cluster, 1), "node 2 is behind in group 0");
  EXPECT_EQ(ClusterProblem(cluster, 2), "");
}

TEST(ClusterHealth, ADamagedStoreCountsOnlyForTheQuorumAndPreventsAllRestarts) {
  admin::ClusterStatusResponse cluster = HealthyCluster(3);
  for (const int index : {1, 2}) {
    cluster.mutable_nodes(index)->set_store_damaged(true);
    cluster.mutable_groups(0)->mutable_members(index)->set_store_damaged(true);
    EXPECT_EQ(SpareVoters(cluster.groups(0)), 0);
    EXPECT_EQ(ClusterProblem(cluster, 1), "node 2 has a damaged store");
    EXPECT_EQ(ClusterProblem(cluster, 2), "node 2 has a damaged store");
  }
}

TEST(ClusterHealth, ALaggingNodeHasNotCaughtUp) {
  admin::ClusterStatusResponse cluster = HealthyCluster(3);
  EXPECT_TRUE(HasCaughtUp(cluster, 2));
  cluster.mutable_groups(0)->mutable_members(1)->set_entries_behind(5000);
  EXPECT_FALSE(HasCaughtUp(cluster, 2));
  EXPECT_EQ(ClusterProblem(cluster, 0), "node 2 is behind in group 0");
  EXPECT_EQ(ClusterProblem(cluster, 2), "");
}

}  // namespace
}  // namespace holdfast::node
