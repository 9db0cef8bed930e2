// Voters leave the term of a leader that they have lost, so that their reports about their logs
// stay true.
#include <gtest/gtest.h>

#include <algorithm>

#include "tests/raft/host/host_cluster.h"

namespace holdfast::raft {
namespace {

class LeaveTermTest : public testing::Test {
 protected:
  explicit LeaveTermTest(GroupHostOptions options = {}) : cluster_(3, options) {
    leader_ = cluster_.AwaitLeader();
    for (const NodeId node : cluster_.nodes()) {
      if (node != leader_) others_.push_back(node);
    }
    EXPECT_TRUE(cluster_.Propose(leader_, "early").status.ok());
  }

  absl::StatusOr<LeftTerm> Leave(NodeId node) {
    absl::StatusOr<LeftTerm> left = absl::UnknownError("no answer");
    cluster_.host(node).LeaveTerm(kGroup, [&left](const auto& answer) { left = answer; });
    cluster_.Settle();
    return left;
  }
  // Reports the loss as the transport does, whether or not the leader is alive.
  void LoseLeader() {
    for (const NodeId node : others_) cluster_.host(node).PeerClosed(leader_);
    cluster_.Settle();
  }
  // Returns the end of the logs of the voters that have left.
  LogIndex LeaveAll() {
    LogIndex last = 0;
    for (const NodeId node : others_) {
      const absl::StatusOr<LeftTerm> left = Leave(node);
      EXPECT_TRUE(left.ok()) << left.status();
      if (left.ok()) last = std::max(last, left->last);
    }
    return last;
  }
  Term TermOf(NodeId node) { return cluster_.host(node).Status(kGroup)->term; }

  HostCluster cluster_;
  NodeId leader_;
  std::vector<NodeId> others_;
};

GroupHostOptions Staying() {
  GroupHostOptions options;
  options.mutation = HostMutation::kStayInTerm;
  return options;
}

class StayInTermTest : public LeaveTermTest {
 protected:
  StayInTermTest() : LeaveTermTest(Staying()) {}
};

TEST_F(LeaveTermTest, WhoHearsItsLeaderStays) {
  const Term term = TermOf(others_[0]);
  EXPECT_EQ(Leave(others_[0]).status().code(), absl::StatusCode::kFailedPrecondition);
  EXPECT_EQ(TermOf(others_[0]), term);
  LoseLeader();
  EXPECT_TRUE(cluster_.host(others_[0]).Status(kGroup)->lost_leader);
  // The leader has reconnected.
  for (int tick = 0; tick < GroupHostOptions().heartbeat_ticks + 1; ++tick) cluster_.Tick();
  EXPECT_FALSE(cluster_.host(others_[0]).Status(kGroup)->lost_leader);
  EXPECT_EQ(Leave(others_[0]).status().code(), absl::StatusCode::kFailedPrecondition);
}

TEST_F(LeaveTermTest, TheLeaderItselfHasNotLostIt) {
  EXPECT_EQ(Leave(leader_).status().code(), absl::StatusCode::kFailedPrecondition);
}

TEST_F(LeaveTermTest, ALeaderThatWasLeftHasNothingMoreCommitted) {
  LoseLeader();
  (void)LeaveAll();
  EXPECT_FALSE(cluster_.Propose(leader_, "late").status.ok());
  const NodeId next = cluster_.AwaitLeader();
  EXPECT_NE(next, leader_);
  EXPECT_TRUE(cluster_.Propose(next, "after").status.ok());
  EXPECT_EQ(cluster_.Row(next, "command late"), "");
}

// Shows why the term must be left before any voter answers.
TEST_F(StayInTermTest, ALeaderThatWasNotLeftCommitsWhatNobodyHad) {
  LoseLeader();
  const LogIndex last = LeaveAll();
  const ProposeResult late = cluster_.Propose(leader_, "late");
  EXPECT_TRUE(late.status.ok()) << late.status;
  EXPECT_GT(late.index, last);
}

TEST_F(LeaveTermTest, OnceIsEnough) {
  cluster_.Crash(leader_);
  LoseLeader();
  const absl::StatusOr<LeftTerm> left = Leave(others_[0]);
  ASSERT_TRUE(left.ok()) << left.status();
  EXPECT_TRUE(cluster_.host(others_[0]).Status(kGroup)->left_term);
  EXPECT_EQ(Leave(others_[0])->term, left->term);
  EXPECT_EQ(TermOf(others_[0]), left->term);
}

TEST_F(LeaveTermTest, TheAnswerWaitsForTheDisk) {
  cluster_.Crash(leader_);
  LoseLeader();
  cluster_.stalled_disk = others_[0];
  bool answered = false;
  cluster_.host(others_[0]).LeaveTerm(kGroup, [&answered](const auto&) { answered = true; });
  cluster_.Settle();
  EXPECT_FALSE(answered);
  cluster_.stalled_disk = kNoNode;
  cluster_.Settle();
  EXPECT_TRUE(answered);
}

// With equal seeds two clusters draw equal timeouts.
TEST_F(LeaveTermTest, TheNextLeaderComesWhenItWouldHaveComeAnyway) {
  const auto ticks_to_leader = [](HostCluster& cluster, bool leave) {
    const NodeId leader = cluster.AwaitLeader();
    cluster.Crash(leader);
    for (const NodeId node : cluster.nodes()) {
      if (node == leader || !leave) continue;
      cluster.host(node).PeerClosed(leader);
      cluster.host(node).LeaveTerm(kGroup, [](const auto& left) { EXPECT_TRUE(left.ok()); });
      cluster.host(node).LeaveTerm(kControl, [](const auto& left) { EXPECT_TRUE(left.ok()); });
    }
    int ticks = 0;
    for (; cluster.Leader() == kNoNode && ticks < 400; ++ticks) cluster.Tick();
    return ticks;
  };
  HostCluster left(3);
  HostCluster other(3);
  const int with = ticks_to_leader(left, true);
  EXPECT_EQ(with, ticks_to_leader(other, false));
  EXPECT_GE(with, GroupHostOptions().election_ticks - GroupHostOptions().heartbeat_ticks);
}

// The leader's reads may still be relied on, and they depend on its own vote too.
TEST_F(LeaveTermTest, ALeaderThatIsDeposedByThatKeepsItsVoteForAnElectionTimeout) {
  for (const NodeId node : cluster_.nodes()) cluster_.host(node).SetMayCampaign(false);
  LoseLeader();
  (void)LeaveAll();
  ASSERT_TRUE(cluster_.RunUntil(
      [this] { return cluster_.host(leader_).Status(kGroup)->role == Role::kFollower; }, 10));
  int granted = 0;
  cluster_.lose = [&](NodeId from, NodeId, const Message& message) {
    granted += from == leader_ && message.type == MessageType::kPreVoteResponse && !message.reject;
    return false;
  };
  const auto ask = [this] {
    cluster_.host(leader_).Receive(kGroup, {.type = MessageType::kPreVote,
                                            .to = leader_,
                                            .from = others_[0],
                                            .term = TermOf(leader_) + 1,
                                            .log_term = TermOf(leader_),
                                            .index = 1000});
    cluster_.Settle();
  };
  ask();
  EXPECT_EQ(granted, 0);
  for (int tick = 0; tick < GroupHostOptions().election_ticks; ++tick) cluster_.Tick();
  ask();
  EXPECT_EQ(granted, 1);
}

// The other voter has left the term, and answers something that this one sent long ago.
TEST_F(LeaveTermTest, AFollowerThatLearnsOfAHigherTermKeepsItsVoteForTheLease) {
  for (const NodeId node : cluster_.nodes()) cluster_.host(node).SetMayCampaign(false);
  const NodeId voter = others_[0];
  int granted = 0;
  cluster_.lose = [&](NodeId from, NodeId, const Message& message) {
    granted += from == voter && message.type == MessageType::kVoteResponse && !message.reject;
    return true;
  };
  const auto receive = [&](MessageType type) {
    const Term term = TermOf(voter);
    cluster_.host(voter).Receive(kGroup, {.type = type,
                                          .to = voter,
                                          .from = others_[1],
                                          .term = term + 1,
                                          .log_term = term,
                                          .index = 1000});
    cluster_.Settle();
  };
  receive(MessageType::kAppendResponse);
  ASSERT_EQ(cluster_.host(voter).Status(kGroup)->leader, kNoNode);
  receive(MessageType::kVote);
  ASSERT_EQ(granted, 0);
  for (int tick = 0; tick < GroupHostOptions().election_ticks; ++tick) cluster_.Tick();
  receive(MessageType::kVote);
  EXPECT_EQ(granted, 1);
}

// The voters have already reported that the entries only the lost leader has do not exist.
TEST_F(LeaveTermTest, TheLostLeaderIsNotElectedForALongerLog) {
  cluster_.lose = [this](NodeId from, NodeId, const Message&) { return from == leader_; };
  cluster_.host(leader_).Propose(kGroup, {"alone", {}}, [](const auto&) {});
  cluster_.Settle();
  cluster_.Crash(leader_);
  cluster_.lose = nullptr;
  LoseLeader();
  (void)LeaveAll();
  for (const NodeId node : others_) cluster_.host(node).SetMayCampaign(false);
  cluster_.Restart(leader_);
  EXPECT_FALSE(cluster_.RunUntil([this] { return cluster_.Leader() != kNoNode; }, 100));
  for (const NodeId node : others_) cluster_.host(node).SetMayCampaign(true);
  const NodeId next = cluster_.AwaitLeader();
  EXPECT_NE(next, leader_);
  EXPECT_TRUE(cluster_.Propose(next, "after").status.ok());
  EXPECT_EQ(cluster_.Row(next, "command alone"), "");
}

}  // namespace
}  // namespace holdfast::raft
