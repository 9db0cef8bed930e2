// Whole nodes of a cluster at feature level 1, which raise it to the minimum by themselves.
#include <gtest/gtest.h>

#include <algorithm>

#include "base/log.h"
#include "node/replication/groups/group_tables.h"
#include "queue/state/rows.h"
#include "tests/sim/default_cluster.h"

namespace holdfast::raft_test {
namespace {

class MinimumLevelTest : public testing::Test, protected DefaultCluster {
 protected:
  MinimumLevelTest() : DefaultCluster(/*seed=*/1, /*trace=*/false) {
    SetLogLevel(LogLevel::kError);
    cluster_.first_level = node::kFirstFeatureLevel;
    cluster_.speaks = [this](NodeId node) {
      return node == NodeId{3} ? node::LevelRange{1, third_speaks_} : node::kBuildLevels;
    };
    MakeNodes("mail_name: \"relay.test\"\n", raft::GroupHostOptions());
  }
  ~MinimumLevelTest() override { StopAll(); }
  void Observe() override {}

  MailNode& Node(uint64_t id) { return Inside(NodeOf(NodeId{id})); }
  void StartAll() {
    for (const auto& node : nodes_) node->Start();
    RunFor(absl::Minutes(1));
  }
  // Of the control group and each queue group, in that node's replicas.
  void ExpectLevel(uint64_t id, uint32_t level) {
    EXPECT_EQ(Node(id).level().agreed(), level);
    for (uint32_t group = 1; group <= kGroups; ++group) {
      const auto rows = NodeOf(NodeId{id}).store().Reader(GroupId{group});
      EXPECT_EQ(*queue::ReadStateVersion(node::GroupReader(*rows)), level) << "group " << group;
    }
    EXPECT_EQ(Node(id).ready(), level >= node::kMinimumLevel);
    EXPECT_EQ(checker_.error(), "");
  }

  uint32_t third_speaks_ = node::kMinimumLevel;
};

TEST_F(MinimumLevelTest, TheLevelStopsAtTheMinimum) {
  third_speaks_ = node::kBuildLevels.max;
  StartAll();
  for (const uint64_t id : {1, 2, 3}) ExpectLevel(id, node::kMinimumLevel);
}

TEST_F(MinimumLevelTest, ADeadMemberIsNotWaitedFor) {
  for (const uint64_t id : {1, 2}) NodeOf(NodeId{id}).Start();
  RunFor(absl::Minutes(1));
  ExpectLevel(1, node::kMinimumLevel);
  NodeOf(NodeId{3}).Start();
  RunFor(absl::Minutes(1));
  ExpectLevel(3, node::kMinimumLevel);
}

TEST_F(MinimumLevelTest, NothingIsProposedBesideAnOldMemberUntilItStops) {
  third_speaks_ = node::kMinimumLevel - 1;
  StartAll();
  Node(1).ApplyPolicy("mail_name: \"other.test\"\n");
  RunFor(absl::Minutes(1));
  for (const uint64_t id : {1, 2}) {
    ExpectLevel(id, node::kFirstFeatureLevel);
    EXPECT_EQ(Node(id).policy_version(), 0u);
    const absl::Status refusal = Node(id).state().health.MayAccept();
    EXPECT_TRUE(Message(refusal).starts_with("node 3 runs version")) << refusal;
    EXPECT_FALSE(Node(id).state().health.MayDeliver());
  }
  NodeOf(NodeId{3}).Crash();
  RunFor(absl::Minutes(1));
  ExpectLevel(1, node::kMinimumLevel);
}

TEST_F(MinimumLevelTest, AnOldMemberThatStartsAMomentLaterIsNoticed) {
  third_speaks_ = node::kMinimumLevel - 1;
  for (const uint64_t id : {1, 2}) NodeOf(NodeId{id}).Start();
  RunFor(absl::Seconds(2));
  NodeOf(NodeId{3}).Start();
  RunFor(absl::Minutes(1));
  ExpectLevel(1, node::kFirstFeatureLevel);
}

}  // namespace
}  // namespace holdfast::raft_test
