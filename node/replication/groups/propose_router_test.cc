#include "node/replication/groups/propose_router.h"

#include <gtest/gtest.h>

#include <deque>
#include <optional>

#include "node/replication/groups/fake_groups.h"
#include "node/replication/peers/fake_peers.h"

namespace holdfast::node {
namespace {

constexpr GroupId kRoutedGroup{3};
constexpr NodeId kOther{2};

class ProposeRouterTest : public testing::Test {
 protected:
  ProposeRouterTest()
      : router_({groups_, peers_, clock_, NodeId{1}},
                {.timeout = absl::Seconds(5), .waiting_max = 3}) {}

  void Propose(absl::Duration until = absl::InfiniteDuration()) {
    router_.Propose(
        kRoutedGroup, {"command", {std::make_shared<const std::string>("body")}},
        [this](const raft::ProposeResult& result) { answers_.push_back(result); }, until);
  }
  static peer_call::Answer Proposed(absl::Status status, uint64_t index = 0) {
    return ProposedAnswer({std::move(status), index, 4});
  }

  ManualClock clock_{absl::UnixEpoch()};
  FakeGroups groups_;
  FakePeers peers_{{kOther}};
  std::vector<raft::ProposeResult> answers_;
  ProposeRouter router_;
};

TEST_F(ProposeRouterTest, ALeaderHereIsAskedHere) {
  groups_.leader = {NodeId{1}, true};
  Propose();
  ASSERT_EQ(groups_.proposals.size(), 1u);
  EXPECT_EQ(groups_.proposals.front().proposal.command, "command");
  groups_.Answer(absl::OkStatus(), 9);
  ASSERT_EQ(answers_.size(), 1u);
  EXPECT_EQ(answers_[0].index, 9u);
  EXPECT_TRUE(peers_.calls.empty());
}

TEST_F(ProposeRouterTest, ALeaderElsewhereIsCalledWithTheBytes) {
  groups_.leader = {kOther, false};
  Propose();
  ASSERT_EQ(peers_.calls.size(), 1u);
  EXPECT_EQ(peers_.calls.front().to, kOther);
  const peer_call::Propose& asked = peers_.calls.front().request.propose();
  EXPECT_EQ(asked.group(), 3u);
  EXPECT_EQ(asked.bodies(0), "body");
  peers_.Answer(Proposed(absl::AlreadyExistsError("known"), 12));
  ASSERT_EQ(answers_.size(), 1u);
  EXPECT_EQ(answers_[0].status.code(), absl::StatusCode::kAlreadyExists);
  EXPECT_EQ(answers_[0].index, 12u);
  EXPECT_EQ(answers_[0].term, 4u);
}

TEST_F(ProposeRouterTest, WhatCertainlyDidNotHappenIsOfferedToTheNextLeader) {
  groups_.leader = {NodeId{1}, true};
  Propose();
  groups_.Answer(absl::FailedPreconditionError("not the leader"));
  groups_.leader = {};
  router_.Tick();
  EXPECT_TRUE(answers_.empty());
  groups_.leader = {kOther, false};
  router_.Tick();
  ASSERT_EQ(peers_.calls.size(), 1u);
  peers_.Answer(absl::UnavailableError("no connection"));
  router_.Tick();
  ASSERT_EQ(peers_.calls.size(), 1u);
  peers_.Answer(Proposed(absl::AbortedError("overwritten")));
  router_.Tick();
  ASSERT_EQ(peers_.calls.size(), 1u);
  peers_.Answer(Proposed(absl::OkStatus(), 20));
  ASSERT_EQ(answers_.size(), 1u);
  EXPECT_TRUE(answers_[0].status.ok());
}

TEST_F(ProposeRouterTest, WhatMayHaveHappenedIsNeverOfferedAgain) {
  using Answer = absl::StatusOr<peer_call::Answer>;
  for (const Answer& answer : {Answer(absl::DeadlineExceededError("broken")),
                               Answer(absl::CancelledError("stopped")), Answer(peer_call::Answer()),
                               Answer(Proposed(absl::DeadlineExceededError("no majority")))}) {
    groups_.leader = {kOther, false};
    answers_.clear();
    Propose();
    peers_.Answer(answer);
    ASSERT_EQ(answers_.size(), 1u);
    EXPECT_EQ(answers_[0].status.code(), absl::StatusCode::kDeadlineExceeded);
    EXPECT_EQ(answers_[0].index, 0u);
    router_.Tick();
    EXPECT_TRUE(peers_.calls.empty());
  }
}

TEST_F(ProposeRouterTest, WithoutALeaderTheWaitEnds) {
  Propose();
  clock_.Advance(absl::Milliseconds(4990));
  router_.Tick();
  EXPECT_TRUE(answers_.empty());
  clock_.Advance(absl::Milliseconds(10));
  router_.Tick();
  ASSERT_EQ(answers_.size(), 1u);
  EXPECT_EQ(answers_[0].status.code(), absl::StatusCode::kUnavailable);
}

// Time spent without a leader is not added to the time that the leader may take.
TEST_F(ProposeRouterTest, TheAnswerComesInTimeWhateverTheLeaderDoes) {
  Propose();
  clock_.Advance(absl::Milliseconds(4900));
  groups_.leader = {NodeId{1}, true};
  router_.Tick();
  ASSERT_EQ(groups_.proposals.size(), 1u);
  clock_.Advance(absl::Milliseconds(100));
  router_.Tick();
  ASSERT_EQ(answers_.size(), 1u);
  EXPECT_EQ(answers_[0].status.code(), absl::StatusCode::kDeadlineExceeded);
  EXPECT_EQ(answers_[0].index, 0u);
  groups_.Answer(absl::OkStatus(), 9);  // Too late: once is enough.
  EXPECT_EQ(answers_.size(), 1u);
}

// Behind one that has more time.
TEST_F(ProposeRouterTest, TheAnswerComesWhenItIsWanted) {
  groups_.leader = {NodeId{1}, true};
  Propose();
  Propose(clock_.SinceBoot() + absl::Seconds(3));
  clock_.Advance(absl::Seconds(3));
  router_.Tick();
  ASSERT_EQ(answers_.size(), 1u);
  EXPECT_EQ(answers_[0].status.code(), absl::StatusCode::kDeadlineExceeded);
  clock_.Advance(absl::Seconds(2));
  router_.Tick();
  ASSERT_EQ(answers_.size(), 2u);
  Propose(clock_.SinceBoot());
  ASSERT_EQ(answers_.size(), 3u);
  EXPECT_EQ(answers_[2].status.code(), absl::StatusCode::kUnavailable);
  EXPECT_EQ(groups_.proposals.size(), 2u);  // Not the third.
}

TEST_F(ProposeRouterTest, ALateRefusalIsNotOfferedAgain) {
  groups_.leader = {kOther, false};
  Propose();
  clock_.Advance(absl::Seconds(5));
  router_.Tick();
  ASSERT_EQ(answers_.size(), 1u);
  peers_.Answer(absl::UnavailableError("no connection"));
  router_.Tick();
  EXPECT_TRUE(peers_.calls.empty());
  EXPECT_EQ(answers_.size(), 1u);
}

// Elected, and its first entry not yet applied: nobody to call.
TEST_F(ProposeRouterTest, AnElectedNodeThatIsNotReadyWaits) {
  groups_.leader = {NodeId{1}, false};
  Propose();
  EXPECT_TRUE(peers_.calls.empty());
  EXPECT_EQ(router_.waiting(), 1u);
  groups_.leader.here = true;
  router_.Tick();
  EXPECT_EQ(groups_.proposals.size(), 1u);
}

TEST_F(ProposeRouterTest, WhatWaitedForItsWholeTimeIsNotOfferedAnyMore) {
  Propose();
  clock_.Advance(absl::Seconds(5));
  groups_.leader = {NodeId{1}, true};
  router_.Tick();
  EXPECT_TRUE(groups_.proposals.empty());
  ASSERT_EQ(answers_.size(), 1u);
  EXPECT_EQ(answers_[0].status.code(), absl::StatusCode::kUnavailable);
}

TEST_F(ProposeRouterTest, ARefusalByTheStateMachineIsAnAnswer) {
  groups_.leader = {NodeId{1}, true};
  Propose();
  groups_.Answer(absl::FailedPreconditionError("no such unit"), 8);
  ASSERT_EQ(answers_.size(), 1u);
  EXPECT_EQ(answers_[0].status.code(), absl::StatusCode::kFailedPrecondition);
}

TEST_F(ProposeRouterTest, OnlySoManyWait) {
  for (int i = 0; i < 4; ++i) Propose();
  ASSERT_EQ(answers_.size(), 1u);
  EXPECT_EQ(answers_[0].status.code(), absl::StatusCode::kResourceExhausted);
  EXPECT_EQ(router_.waiting(), 3u);
  router_.Stop();
  ASSERT_EQ(answers_.size(), 4u);
  EXPECT_EQ(answers_[3].status.code(), absl::StatusCode::kUnavailable);
  Propose();
  EXPECT_EQ(answers_.size(), 5u);
}

}  // namespace
}  // namespace holdfast::node
