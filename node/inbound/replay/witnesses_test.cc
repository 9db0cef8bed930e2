#include "node/inbound/replay/witnesses.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

constexpr GroupId kWitnessedGroup{1};
constexpr NodeId kNode1{1};
constexpr NodeId kNode2{2};
constexpr NodeId kThree{3};
constexpr absl::Duration kNow = absl::Seconds(7);

peer_call::LeftGroup Says(uint64_t voters) {
  peer_call::LeftGroup said;
  said.set_group(kWitnessedGroup.value());
  for (uint64_t voter = 1; voter <= voters; ++voter) said.add_voters(voter);
  return said;
}

peer_call::DidYouSee AnswerOf(uint64_t voters) {
  peer_call::DidYouSee answer;
  *answer.add_left() = Says(voters);
  return answer;
}

TEST(WitnessesTest, AllVotersThatAreThereAndOneOfEachMajority) {
  Witnesses witnesses;
  witnesses.Add(kNode2, Says(3));
  EXPECT_FALSE(witnesses.AreAllOf({kNode2}));
  EXPECT_FALSE(witnesses.AreAllOf({kNode2, kThree}));
  witnesses.Add(kThree, Says(3));
  EXPECT_TRUE(witnesses.AreAllOf({kNode2, kThree}));
  // Node 1 is present, and still hears from the leader.
  EXPECT_FALSE(witnesses.AreAllOf({kNode1, kNode2, kThree}));
  EXPECT_TRUE(witnesses.AreAllOf({kNode2, kThree, NodeId{9}}));
}

TEST(WitnessesTest, TheyMustAgreeOnWhoVotes) {
  Witnesses witnesses;
  witnesses.Add(kNode2, Says(3));
  witnesses.Add(kThree, Says(4));
  EXPECT_FALSE(witnesses.contains(kNode2));
  EXPECT_FALSE(witnesses.AreAllOf({kThree}));
}

class LostLeadersTest : public testing::Test {
 protected:
  LostLeadersTest() { lost_.Set({kWitnessedGroup}, {kNode2, kThree}); }
  void Take(NodeId node, const peer_call::DidYouSee& answer, absl::Duration now = kNow) {
    lost_.Take(node, {kWitnessedGroup}, &answer, now);
  }

  LostLeaders lost_;
};

TEST_F(LostLeadersTest, TheTermIsLeftWhenAllHaveLostTheLeader) {
  EXPECT_TRUE(lost_.MayAsk(kWitnessedGroup, kNode2, kNow));
  Take(kNode2, AnswerOf(3));
  EXPECT_FALSE(lost_.AllAgree(kWitnessedGroup));
  EXPECT_FALSE(lost_.MayAsk(kWitnessedGroup, kNode2, kNow));
  Take(kThree, AnswerOf(3));
  EXPECT_TRUE(lost_.AllAgree(kWitnessedGroup));
  EXPECT_TRUE(lost_.MayAsk(kWitnessedGroup, kNode2, kNow));
}

TEST_F(LostLeadersTest, WhoHearsTheLeaderIsAskedAgainAMomentLater) {
  Take(kThree, AnswerOf(3));
  Take(kNode2, {});
  EXPECT_FALSE(lost_.AllAgree(kWitnessedGroup));
  EXPECT_FALSE(lost_.MayAsk(kWitnessedGroup, kNode2, kNow));
  EXPECT_TRUE(lost_.MayAsk(kWitnessedGroup, kNode2, kNow + LostLeaders::kSilence));
}

TEST_F(LostLeadersTest, WhatWasSaidOfAFormerLeaderIsForgotten) {
  Take(kNode2, AnswerOf(3));
  Take(kThree, AnswerOf(3));
  lost_.Set({}, {kNode2, kThree});
  EXPECT_FALSE(lost_.MayAsk(kWitnessedGroup, kNode2, kNow));
  lost_.Set({kWitnessedGroup}, {kNode2, kThree});
  EXPECT_FALSE(lost_.AllAgree(kWitnessedGroup));
}

TEST_F(LostLeadersTest, ACallThatComesToNothingTellsNothing) {
  Take(kNode2, AnswerOf(3));
  Take(kThree, AnswerOf(3));
  lost_.Take(kNode2, {kWitnessedGroup}, nullptr, kNow);
  EXPECT_FALSE(lost_.AllAgree(kWitnessedGroup));
}

}  // namespace
}  // namespace holdfast::node
