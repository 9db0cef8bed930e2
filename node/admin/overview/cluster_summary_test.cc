#include "node/admin/overview/cluster_summary.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>
#include "node/admin/core/problem_kinds.h"

namespace holdfast::node {
namespace {

const absl::Time kNow = absl::FromUnixSeconds(1'800'000'000);  // 08:00 UTC.

// The status as node 1 reports it.
admin::ClusterStatusResponse Cluster(const std::vector<admin::NodeState>& states) {
  admin::ClusterStatusResponse cluster;
  cluster.set_node_id(1);
  admin::ClusterGroup& control = *cluster.add_groups();
  for (size_t i = 0; i < states.size(); ++i) {
    admin::ClusterNode& node = *cluster.add_nodes();
    node.set_node_id(i + 1);
    node.set_state(states[i]);
    node.set_heard_ms_ago(states[i] == admin::SILENT ? 60'000 * i : 0);
    if (states[i] == admin::NOT_READY) node.set_not_ready_reason("no room");
    admin::ClusterMember& member = *control.add_members();
    member.set_node_id(i + 1);
    member.set_active(states[i] != admin::SILENT);
  }
  return cluster;
}

std::string Says(const std::vector<admin::NodeState>& states) {
  return HeadlineOf(Cluster(states), kNow).text;
}

constexpr admin::NodeState kUp = admin::UP;
constexpr admin::NodeState kSilent = admin::SILENT;

TEST(ClusterSummaryTest, SaysHowManyMayFail) {
  EXPECT_EQ(Says({kUp}), "This node accepts mail. It is the only node.");
  EXPECT_EQ(Says({kUp, kUp}), "Both nodes accept mail. The cluster tolerates no failure.");
  EXPECT_EQ(Says({kUp, kUp, kUp}), "All 3 nodes accept mail. The cluster tolerates 1 failure.");
  EXPECT_EQ(Says({kUp, kUp, kSilent}),
            "2 of 3 nodes accept mail. Another failure would lose quorum.");
  EXPECT_EQ(Says({kUp, kUp, kUp, kUp, kUp}),
            "All 5 nodes accept mail. The cluster tolerates 2 failures.");
  EXPECT_EQ(Says({kUp, kUp, kUp, kUp, kSilent}),
            "4 of 5 nodes accept mail. The cluster tolerates 1 more failure.");
}

TEST(ClusterSummaryTest, AStalledReplicaDoesNotCount) {
  admin::ClusterStatusResponse cluster = Cluster({kUp, kUp, kUp});
  cluster.mutable_groups(0)->mutable_members(1)->set_stalled(true);
  const Headline headline = HeadlineOf(cluster, kNow);
  EXPECT_EQ(headline.text, "All 3 nodes accept mail. Another failure would lose quorum.");
  EXPECT_EQ(headline.mood, admin::TROUBLE);
}

TEST(ClusterSummaryTest, ADrainedNodeStillVotes) {
  EXPECT_EQ(Says({kUp, kUp, admin::DRAINING}),
            "2 of 3 nodes accept mail. The cluster tolerates 1 failure.");
  EXPECT_EQ(Says({kUp, kSilent, admin::DRAINING}),
            "1 of 3 nodes accepts mail. Another failure would lose quorum.");
}

TEST(ClusterSummaryTest, WithoutAMajoritySaysSinceWhen) {
  const Headline headline = HeadlineOf(Cluster({admin::NOT_READY, kSilent, kSilent}), kNow);
  // Node 2 failed last, a minute ago.
  EXPECT_EQ(headline.text,
            "No quorum since 07:59 UTC: 1 of 3 nodes is reachable. All mail is refused.");
  EXPECT_EQ(headline.mood, admin::TROUBLE);
  EXPECT_EQ(headline.cut_off, kNow - absl::Minutes(1));
}

TEST(ClusterSummaryTest, AFailureDuringARebuildStopsMailAndHasOneAdvice) {
  admin::ClusterStatusResponse cluster = Cluster({admin::NOT_READY, kUp, kSilent});
  cluster.mutable_groups(0)->clear_members();
  cluster.mutable_nodes(1)->set_rebuild_steps_left(5);
  cluster.mutable_nodes(1)->add_problems()->set_kind("rebuilding");
  cluster.mutable_nodes(2)->add_problems()->set_kind("store_unusable");
  EXPECT_EQ(HeadlineOf(cluster, kNow).text, "Mail has stopped: too few nodes vote.");
  admin::OverviewResponse response;
  SummarizeNodes(cluster, kNow, &response);
  ASSERT_EQ(response.concerns_size(), 4);
  EXPECT_EQ(response.concerns(0).kind(), "no_quorum");
  for (const int i : {2, 3}) {
    EXPECT_EQ(response.concerns(i).advice() + response.concerns(i).command(), "");
  }
}

TEST(ClusterSummaryTest, NoNodeAcceptsMail) {
  EXPECT_EQ(Says({admin::NOT_READY, admin::NOT_READY, admin::NOT_READY}),
            "All mail is refused: no room.");
}

TEST(ClusterSummaryTest, ALearnerDoesNotCount) {
  admin::ClusterStatusResponse cluster = Cluster({kUp, kUp, kUp, admin::NOT_READY});
  cluster.mutable_groups(0)->mutable_members(3)->set_learner(true);
  EXPECT_EQ(HeadlineOf(cluster, kNow).text,
            "All 3 nodes accept mail. The cluster tolerates 1 failure.");
}

TEST(ClusterSummaryTest, EachNodeThatIsNotWellIsAConcern) {
  admin::ClusterStatusResponse cluster = Cluster({kUp, kSilent, admin::DRAINING});
  cluster.mutable_nodes(0)->set_clock_off(true);
  cluster.mutable_nodes(0)->set_clock_ahead_ms(-7000);
  admin::OverviewResponse response;
  SummarizeNodes(cluster, kNow, &response);
  ASSERT_EQ(response.concerns_size(), 3);
  EXPECT_EQ(response.concerns(0).text(), "clock 7 s behind");
  EXPECT_EQ(response.concerns(1).subject(), "node 2");
  EXPECT_EQ(response.concerns(1).text(), "no heartbeat for 1 min");
  EXPECT_EQ(response.concerns(2).text(), "drained");
  EXPECT_EQ(response.nodes(1).state(), "no heartbeat for 1 min");
}

TEST(ClusterSummaryTest, ANodeThatCannotLeadOrRefusesMailIsNamedWithItsCause) {
  admin::ClusterStatusResponse cluster = Cluster({kUp, admin::NOT_READY, admin::NOT_READY});
  cluster.mutable_nodes(0)->set_cannot_lead("no outbound path to mx.test:25");
  cluster.mutable_nodes(1)->set_not_ready_reason("all SMTP sessions are in use");
  cluster.mutable_nodes(2)->set_not_ready_reason("no secrets");
  cluster.mutable_nodes(2)->set_cannot_lead("secrets.key is missing");
  for (const auto& [index, kind] :
       {std::pair(0, Problem::kNoOutboundPath), std::pair(2, Problem::kNoSecretsKey)}) {
    admin::ClusterNode& node = *cluster.mutable_nodes(index);
    *node.add_problems() = ProblemMessage({kind, "", node.cannot_lead()});
  }
  admin::OverviewResponse response;
  SummarizeNodes(cluster, kNow, &response);
  ASSERT_EQ(response.concerns_size(), 3);
  EXPECT_EQ(response.concerns(0).text(), "cannot lead: no outbound path to mx.test:25");
  EXPECT_TRUE(response.concerns(0).advice().starts_with("Check its firewall"));
  EXPECT_EQ(response.nodes(0).mood(), admin::TROUBLE);
  EXPECT_EQ(response.concerns(1).text(), "refuses mail: all SMTP sessions are in use");
  EXPECT_EQ(response.concerns(2).text(), "refuses mail and cannot lead: secrets.key is missing");
  EXPECT_EQ(response.concerns(2).subject(), "node 3");
  EXPECT_TRUE(response.concerns(2).advice().starts_with("Copy secrets.key"));
}

TEST(ClusterSummaryTest, ABrokenLinkLooksTheSameFromItsEndsAndFromOutside) {
  admin::ClusterStatusResponse at_end = Cluster({kUp, kSilent, kUp});
  at_end.mutable_nodes(0)->add_unreachable_node_ids(2);
  admin::ClusterStatusResponse outside = Cluster({kUp, kUp, kUp});
  outside.set_node_id(3);
  outside.mutable_nodes(0)->add_unreachable_node_ids(2);
  outside.mutable_nodes(1)->add_unreachable_node_ids(1);
  for (const admin::ClusterStatusResponse& cluster : {at_end, outside}) {
    EXPECT_TRUE(HeadlineOf(cluster, kNow).text.starts_with("All 3 nodes accept mail."));
    admin::OverviewResponse response;
    SummarizeNodes(cluster, kNow, &response);
    ASSERT_EQ(response.concerns_size(), 1);
    EXPECT_EQ(response.concerns(0).subject(), "nodes 1 and 2");
  }
}

TEST(ClusterSummaryTest, CountsGroupsWithoutALeader) {
  admin::ClusterStatusResponse cluster = Cluster({kUp, kUp, kUp});
  cluster.add_groups()->set_group(1);
  cluster.mutable_groups(1)->set_leader_node_id(2);
  EXPECT_EQ(GroupsWithoutLeader(cluster), 0U);
  cluster.add_groups()->set_group(2);
  EXPECT_EQ(GroupsWithoutLeader(cluster), 1U);
  admin::OverviewResponse response;
  SummarizeNodes(cluster, kNow, &response);
  EXPECT_EQ(response.concerns_size(), 0);
}

}  // namespace
}  // namespace holdfast::node
