// Voters replace a leader whose connections have closed, without waiting for an election timeout.
#include "raft/host/early_election.h"

#include <gtest/gtest.h>

#include "tests/raft/host/host_cluster.h"

namespace holdfast::raft {
namespace {

class EarlyElectionTest : public testing::Test {
 protected:
  EarlyElectionTest() : leader_(cluster_.AwaitLeader()) {
    std::vector<NodeId> others = cluster_.nodes();
    std::erase(others, leader_);
    first_ = others[1];  // In group 1.
    second_ = others[0];
    EXPECT_TRUE(cluster_.Propose(leader_, "before").status.ok());
  }

  void Close(const std::vector<NodeId>& nodes) {
    for (const NodeId node : nodes) cluster_.host(node).PeerClosed(leader_, /*elect_early=*/true);
    cluster_.Settle();
  }
  NodeId LeaderAfter(int ticks) {
    for (int tick = 0; tick < ticks; ++tick) cluster_.Tick();
    return cluster_.Leader();
  }

  HostCluster cluster_{3};
  const NodeId leader_;
  NodeId first_;
  NodeId second_;
};

TEST_F(EarlyElectionTest, TheFirstVoterLeadsWithoutATick) {
  cluster_.Crash(leader_);
  Close({first_, second_});
  EXPECT_EQ(LeaderAfter(0), first_);
}

TEST_F(EarlyElectionTest, AVoterThatNoticesLateIsAskedAgain) {
  cluster_.Crash(leader_);
  Close({first_});
  Close({second_});
  EXPECT_EQ(LeaderAfter(1), first_);
}

TEST_F(EarlyElectionTest, TheSecondVoterLeadsIfTheFirstLacksEntries) {
  cluster_.Cut(leader_, first_);
  ASSERT_TRUE(cluster_.Propose(leader_, "more").status.ok());
  cluster_.Crash(leader_);
  Close({first_, second_});
  EXPECT_EQ(LeaderAfter(3), second_);
}

TEST_F(EarlyElectionTest, ADrainedVoterOnlyVotes) {
  cluster_.host(first_).SetLastResort(true);
  cluster_.Crash(leader_);
  Close({first_, second_});
  EXPECT_EQ(LeaderAfter(2), second_);
}

TEST_F(EarlyElectionTest, SimultaneousCandidatesDoNotSplitTheVote) {
  cluster_.Crash(leader_);
  cluster_.Cut(first_, second_);
  Close({first_, second_});
  EXPECT_EQ(LeaderAfter(EarlyElection::kTicksBetweenVoters), kNoNode);
  cluster_.Heal();
  EXPECT_EQ(LeaderAfter(1), first_);
}

TEST_F(EarlyElectionTest, OneResetConnectionDeposesNoLeader) {
  const Term term = cluster_.host(leader_).Status(kGroup)->term;
  cluster_.Cut(leader_, first_);
  Close({first_});
  EXPECT_EQ(LeaderAfter(10), leader_);
  cluster_.Heal();
  EXPECT_EQ(LeaderAfter(10), leader_);
  EXPECT_EQ(cluster_.host(first_).Status(kGroup)->term, term);
}

TEST_F(EarlyElectionTest, ALeaderThatReconnectsAfterThePreVoteDoesNotStallTheElection) {
  const Term term = cluster_.host(leader_).Status(kGroup)->term;
  cluster_.CutOff(leader_);
  cluster_.lose = [&](NodeId, NodeId to, const Message& message) {
    if (to == second_ && message.type == MessageType::kVote) {
      cluster_.host(to).Receive(
          kGroup, {.type = MessageType::kHeartbeat, .to = to, .from = leader_, .term = term});
    }
    return false;
  };
  Close({first_, second_});
  EXPECT_EQ(LeaderAfter(1), first_);
}

TEST_F(EarlyElectionTest, AReplacedLeaderNeitherReadsNorCommits) {
  cluster_.CutOff(leader_);
  Close({first_, second_});
  ASSERT_EQ(cluster_.Leader(), first_);
  ASSERT_TRUE(cluster_.host(leader_).Status(kGroup)->leading);
  cluster_.Heal();
  absl::Status read;
  cluster_.host(leader_).Read(kGroup, [&read](const auto& point) { read = point.status(); });
  EXPECT_FALSE(cluster_.Propose(leader_, "late").status.ok());
  EXPECT_FALSE(read.ok());
}

// Checks for duplicate submissions need that while the election lasts.
TEST_F(EarlyElectionTest, AVoterThatRequestsPreVotesCanLeaveTheTerm) {
  cluster_.Crash(leader_);
  Close({first_});
  bool has_left = false;
  cluster_.host(first_).LeaveTerm(kGroup, [&has_left](const auto& left) { has_left = left.ok(); });
  cluster_.Settle();
  EXPECT_TRUE(has_left);
  Close({second_});
  EXPECT_EQ(LeaderAfter(1), first_);
}

}  // namespace
}  // namespace holdfast::raft
