#include "node/runtime/cluster/cluster_gauges.h"

#include <gtest/gtest.h>

#include <string>

#include "proto/admin.pb.h"

namespace holdfast::node {
namespace {

// Node 1's view of a cluster of `nodes`, of which those from `silent_from` on are silent.
admin::ClusterStatusResponse StatusOf(uint64_t nodes, uint64_t silent_from) {
  admin::ClusterStatusResponse status;
  status.set_node_id(1);
  admin::ClusterGroup& group = *status.add_groups();
  for (uint64_t id = 1; id <= nodes; ++id) {
    admin::ClusterNode& node = *status.add_nodes();
    node.set_node_id(id);
    node.set_state(id < silent_from ? admin::UP : admin::SILENT);
    admin::ClusterMember& member = *group.add_members();
    member.set_node_id(id);
    member.set_active(id < silent_from);
  }
  return status;
}

TEST(ClusterGaugesTest, ANodeAloneMayNotFail) {
  const ClusterCounts counts = CountCluster(StatusOf(1, 2));
  EXPECT_EQ(counts.nodes, 1u);
  EXPECT_EQ(counts.heard, 1u);
  EXPECT_EQ(counts.may_fail, 0u);
  EXPECT_TRUE(counts.others.empty());
}

TEST(ClusterGaugesTest, AStalledReplicaDoesNotCountAndItsLagIsSummed) {
  admin::ClusterStatusResponse status = StatusOf(3, 4);
  status.mutable_groups(0)->mutable_members(1)->set_entries_behind(3);
  *status.add_groups() = status.groups(0);
  EXPECT_EQ(CountCluster(status).may_fail, 1u);
  status.mutable_groups(1)->mutable_members(1)->set_stalled(true);
  const ClusterCounts counts = CountCluster(status);
  EXPECT_EQ(counts.may_fail, 0u);
  EXPECT_EQ(counts.lag_entries.at(2), 6u);
  EXPECT_EQ(counts.stalled, (std::map<uint64_t, bool>{{1, false}, {2, true}, {3, false}}));
}

TEST(ClusterGaugesTest, TheWeakestGroupSaysHowManyMayFail) {
  EXPECT_EQ(CountCluster(StatusOf(5, 6)).may_fail, 2u);
  EXPECT_EQ(CountCluster(StatusOf(5, 5)).may_fail, 1u);
  admin::ClusterStatusResponse status = StatusOf(3, 4);
  EXPECT_EQ(CountCluster(status).may_fail, 1u);
  *status.add_groups() = StatusOf(3, 3).groups(0);
  const ClusterCounts counts = CountCluster(status);
  EXPECT_EQ(counts.may_fail, 0u);
  EXPECT_EQ(counts.groups_without_leader, 0u);
}

TEST(ClusterGaugesTest, SilentNodesAndGroupsWithoutALeader) {
  admin::ClusterStatusResponse status = StatusOf(3, 2);
  status.mutable_groups(0)->clear_members();
  const ClusterCounts counts = CountCluster(status);
  EXPECT_EQ(counts.nodes, 3u);
  EXPECT_EQ(counts.heard, 1u);
  EXPECT_EQ(counts.may_fail, 0u);
  EXPECT_EQ(counts.groups_without_leader, 1u);
  EXPECT_EQ(counts.others, (std::map<uint64_t, bool>{{2, false}, {3, false}}));
}

TEST(ClusterGaugesTest, WhoLearnsIsNotMissed) {
  admin::ClusterStatusResponse status = StatusOf(4, 4);
  status.mutable_groups(0)->mutable_members(3)->set_learner(true);
  const ClusterCounts counts = CountCluster(status);
  EXPECT_EQ(counts.nodes, 3u);
  EXPECT_EQ(counts.may_fail, 1u);
  EXPECT_FALSE(counts.others.contains(4));
}

TEST(ClusterGaugesTest, OneLookForAllMetricsOfAScrape) {
  MetricRegistry registry;
  int looks = 0;
  AddClusterGauges(registry, [&looks](admin::ClusterStatusResponse* status) {
    ++looks;
    *status = StatusOf(3, 3);
    return absl::OkStatus();
  });
  const std::string text = registry.Render();
  EXPECT_NE(text.find("holdfast_nodes_heard 2\n"), std::string::npos) << text;
  EXPECT_NE(text.find("holdfast_peer_heard{node=\"3\"} 0\n"), std::string::npos) << text;
  EXPECT_EQ(looks, 1);
  EXPECT_EQ(registry.Render(), text);
  EXPECT_EQ(looks, 2);
}

}  // namespace
}  // namespace holdfast::node
