#include "node/runtime/cluster/membership_watch.h"

#include <gtest/gtest.h>

#include <deque>
#include <utility>

#include "node/replication/env/test_env.h"

namespace holdfast::node {
namespace {

// Node 1 follows node 2 in all groups.
class MembershipWatchTest : public testing::Test {
 protected:
  static constexpr absl::Duration kTick = absl::Milliseconds(50);

  MembershipWatchTest() {
    groups_.leader = {NodeId{2}, false};
    leaders_.SetElsewhere(GroupId{1}, NodeId{2});
  }
  // The leader answers each request with `read_index_` after `round_trip_`.
  void RunFor(absl::Duration time) {
    for (const absl::Duration end = clock_.SinceBoot() + time; clock_.SinceBoot() < end;) {
      clock_.Advance(kTick);
      for (; !answers_.empty() && answers_.front().due <= clock_.SinceBoot(); answers_.pop_front())
        answers_.front().done(answers_.front().answer);
      freshness_.Tick();
      watch_.Tick();
      for (; !peers_.calls.empty(); peers_.calls.pop_front()) {
        peer_call::Answer answer;
        answer.mutable_read_point()->set_index(read_index_);
        answers_.push_back({clock_.SinceBoot() + round_trip_, answer, peers_.calls.front().done});
      }
    }
  }
  void Answer(NodeId peer) { peers_.beat_table.OnSent(peer, true, clock_.SinceBoot()); }
  bool Accepts() const { return health_.MayAccept().ok(); }

  struct DelayedAnswer {
    absl::Duration due;
    peer_call::Answer answer;
    PeerAnswer done;
  };

  ManualClock clock_{absl::FromUnixSeconds(1'800'000'000)};
  FakeGroups groups_;
  FakePeers peers_{{NodeId{2}, NodeId{3}}};
  LeaderTable leaders_{1};
  NodeHealth health_{leaders_, 0};
  ControlFreshness freshness_{{groups_, peers_, clock_, NodeId{1}},
                              {1000, absl::Seconds(2), absl::Seconds(3)}};
  std::vector<NodeRow> rows_;
  PeerEvidence::Findings findings_;
  Exclusion stored_;
  MembershipWatch watch_{
      {TestEnv(clock_, groups_, peers_, health_), freshness_, clock_, [this] { return rows_; },
       [this] { return findings_; }},
      {absl::Seconds(1), {}, [this](const Exclusion& exclusion) { stored_ = exclusion; }}};
  std::deque<DelayedAnswer> answers_;
  absl::Duration round_trip_;
  raft::LogIndex read_index_ = 0;
};

TEST_F(MembershipWatchTest, NodeAcceptsNoMailUntilItHasAppliedTheReadIndex) {
  read_index_ = 7;
  EXPECT_FALSE(Accepts());
  RunFor(absl::Seconds(5));
  EXPECT_FALSE(Accepts());
  freshness_.OnApplied(7);
  RunFor(kTick);
  EXPECT_TRUE(Accepts());
}

TEST_F(MembershipWatchTest, FirstAttemptWaitsForEveryMember) {
  RunFor(absl::Seconds(1));
  Answer(NodeId{2});
  RunFor(kTick);
  EXPECT_FALSE(health_.MayDeliver());
  Answer(NodeId{3});
  RunFor(kTick);
  EXPECT_TRUE(health_.MayDeliver());
}

TEST_F(MembershipWatchTest, SilentMemberDelaysTheFirstAttemptByThreeSeconds) {
  RunFor(absl::Seconds(3));
  EXPECT_FALSE(health_.MayDeliver());
  RunFor(3 * kTick);
  EXPECT_TRUE(health_.MayDeliver());
}

TEST_F(MembershipWatchTest, ElectionsRefuseNoMailButThirtySecondsWithoutALeaderDo) {
  RunFor(absl::Seconds(10));
  groups_.leader = {};
  RunFor(absl::Seconds(27));
  EXPECT_TRUE(Accepts() && health_.MayDeliver());
  RunFor(absl::Seconds(3));
  EXPECT_FALSE(Accepts() || health_.MayDeliver());
  peer_call::Beat beat;
  watch_.AddToBeat(&beat);
  EXPECT_TRUE(beat.fitness().recovering()) << "so that no node gives it a group";
  groups_.leader = {NodeId{2}, false};
  RunFor(3 * kTick);
  EXPECT_TRUE(Accepts());
}

TEST_F(MembershipWatchTest, SlowLeaderAndLaggingReplicaStillConfirm) {
  round_trip_ = absl::Seconds(4);
  for (int second = 0; second < 100; ++second) {
    if (++read_index_ > 8) freshness_.OnApplied(read_index_ - 8);
    RunFor(absl::Seconds(1));
    if (second > 10) {
      ASSERT_TRUE(Accepts()) << second;
    }
  }
}

TEST_F(MembershipWatchTest, SuspensionNeedsANewConfirmationAndNewHellos) {
  for (const bool boot_clock_runs : {true, false}) {
    RunFor(absl::Seconds(10));
    Answer(NodeId{2});
    Answer(NodeId{3});
    ++read_index_;
    if (boot_clock_runs) {
      clock_.Advance(absl::Seconds(5));
      EXPECT_FALSE(Accepts());
    } else {
      clock_.JumpWall(absl::Hours(1));
    }
    RunFor(absl::Seconds(1));
    EXPECT_FALSE(Accepts());
    freshness_.OnApplied(read_index_);
    RunFor(kTick);
    EXPECT_TRUE(Accepts());
    EXPECT_FALSE(health_.MayDeliver());
  }
}

TEST_F(MembershipWatchTest, RecoveryThatAPeerReportsFencesUntilTheRecoveredNodeIsRemoved) {
  RunFor(absl::Seconds(10));
  peer_call::Beat beat;
  beat.mutable_fitness()->add_recovered_members(3);
  peers_.beat_table.Put(NodeId{2}, beat, clock_.SinceBoot());
  RunFor(absl::Minutes(1));
  EXPECT_FALSE(Accepts() || health_.MayDeliver());
  EXPECT_EQ(stored_.recovered, std::set{NodeId{3}});
  EXPECT_TRUE(health_.Find(Problem::kClusterSplit));
  rows_.emplace_back().node = NodeId{3};
  rows_.back().removed = true;
  findings_.exclusion.recovered = {NodeId{3}};
  RunFor(kTick);
  EXPECT_TRUE(Accepts() && health_.MayDeliver());
  EXPECT_EQ(stored_, Exclusion());
  EXPECT_FALSE(health_.Find(Problem::kClusterSplit));
}

TEST_F(MembershipWatchTest, RecoveredSideReportsTheSplitAndContinues) {
  findings_.split = {NodeId{4}, NodeId{5}};
  RunFor(absl::Seconds(10));
  EXPECT_TRUE(Accepts() && health_.MayDeliver());
  EXPECT_TRUE(health_.Find(Problem::kClusterSplit));
}

TEST_F(MembershipWatchTest, RemovedNodeDeliversNothing) {
  RunFor(absl::Seconds(10));
  findings_.exclusion.removed = true;
  RunFor(kTick);
  EXPECT_EQ(Message(health_.MayAccept()), kRemovedText);
  EXPECT_FALSE(health_.MayDeliver());
  EXPECT_TRUE(stored_.removed);
}

}  // namespace
}  // namespace holdfast::node
