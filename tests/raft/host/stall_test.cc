// A leader that exchanges heartbeats but finishes no work.
#include <gtest/gtest.h>

#include "tests/raft/host/host_cluster.h"

namespace holdfast::raft {
namespace {

class StallTest : public testing::Test {
 protected:
  static constexpr int kTicksPerSecond = 20;

  // From `node`, or from all nodes.
  void DropLargeMessages(NodeId node) {
    cluster_.lose = [node](NodeId from, NodeId, const Message& message) {
      return (node == kNoNode || from == node) &&
             PayloadBytes(message.entries) + message.context.size() > 1400;
    };
  }
  void ProposeLarge(NodeId node) {
    cluster_.host(node).Propose(kGroup, {std::string(2000, 'x'), {}}, [](const ProposeResult&) {});
  }
  bool IsReplaced(NodeId node) {
    return cluster_.RunUntil(
        [&] { return cluster_.Leader() != node && cluster_.Leader() != kNoNode; },
        15 * kTicksPerSecond);
  }
  bool Recovers() {
    return cluster_.RunUntil([&] { return !cluster_.host(first_).Health().resigned; });
  }
  bool TakesOver() {
    cluster_.host(cluster_.AwaitLeader()).TransferLeadership(kGroup, first_);
    return cluster_.RunUntil([&] { return cluster_.Leader() == first_; });
  }

  HostCluster cluster_{3};
  const NodeId first_ = cluster_.AwaitLeader();
};

TEST_F(StallTest, ALeaderThatCannotSendEntriesLeadsAgainOnlyAfterTheRepair) {
  for (const bool again : {false, true}) {
    DropLargeMessages(first_);
    ProposeLarge(first_);
    ASSERT_TRUE(IsReplaced(first_));
    EXPECT_FALSE(TakesOver());
    EXPECT_TRUE(cluster_.InStep(first_, cluster_.Leader()));
    EXPECT_TRUE(cluster_.host(first_).Health().resigned);
    cluster_.lose = nullptr;
    ASSERT_TRUE(Recovers());
    EXPECT_EQ(cluster_.host(first_).Health().backing_off, again);
    ASSERT_TRUE(TakesOver());
  }
}

TEST_F(StallTest, ALeaderWhoseDiskHangsIsReplaced) {
  cluster_.stalled_disk = first_;
  ProposeLarge(first_);
  ASSERT_TRUE(IsReplaced(first_));
  EXPECT_FALSE(Recovers());
  cluster_.stalled_disk = kNoNode;
  EXPECT_TRUE(Recovers());
}

TEST_F(StallTest, AStalledFollowerIsReportedAndMovesNothing) {
  const NodeId follower{first_.value() % 3 + 1};
  const auto stalled = [&] {
    return cluster_.host(first_).Status(kGroup)->members[follower].stalled;
  };
  cluster_.stalled_disk = follower;
  ProposeLarge(first_);
  EXPECT_FALSE(IsReplaced(first_));
  EXPECT_TRUE(stalled());
  cluster_.stalled_disk = kNoNode;
  EXPECT_TRUE(cluster_.RunUntil([&] { return !stalled(); }));
}

TEST_F(StallTest, AllNodesRecoverFromAFaultThatMadeAllResign) {
  const auto resigned = [&] {
    return std::ranges::count_if(
        cluster_.nodes(), [&](NodeId node) { return cluster_.host(node).Health().resigned; });
  };
  DropLargeMessages(kNoNode);
  for (int count = 1; count <= 3; ++count) {
    ProposeLarge(cluster_.AwaitLeader());
    ASSERT_TRUE(cluster_.RunUntil([&] { return resigned() == count; }));
  }
  cluster_.lose = nullptr;
  EXPECT_TRUE(cluster_.RunUntil([&] { return resigned() == 0; }));
  EXPECT_TRUE(cluster_.Propose(cluster_.AwaitLeader(), "afterwards").status.ok());
}

}  // namespace
}  // namespace holdfast::raft
