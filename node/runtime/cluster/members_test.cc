#include "node/runtime/cluster/members.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace holdfast::node {
namespace {

using raft::ConfChangeStep;
using raft::ConfChangeType;

constexpr NodeId kNode1{1};
constexpr NodeId kNode2{2};
constexpr NodeId kNode3{3};
constexpr NodeId kFour{4};
constexpr NodeId kFive{5};

raft::GroupStatus GroupOf(std::vector<NodeId> voters, std::vector<NodeId> learners = {}) {
  raft::GroupStatus group;
  group.group = GroupId{1};
  group.leader = kNode1;
  group.last = 1000;
  for (const NodeId node : voters) group.members[node] = {1000, true, false};
  for (const NodeId node : learners) group.members[node] = {1000, true, true};
  group.voters = std::move(voters);
  group.learners = std::move(learners);
  return group;
}

NodeRow Admitted(NodeId node, NodeId replaces = {}) {
  return {node, false, "host:1", replaces, "token"};
}
NodeRow Removed(NodeId node) { return {node, true, "", {}, ""}; }

std::optional<MemberStep> Next(const raft::GroupStatus& group, const std::vector<NodeRow>& nodes,
                               NodeId self = kNode1, bool may_leave = true, bool may_vote = true) {
  return NextMemberStep(
      group, self, nodes,
      {[may_leave](NodeId) { return may_leave; }, [may_vote](NodeId) { return may_vote; }});
}

TEST(MembersTest, ANodeThatWasAddedWaitsUntilItHasBegun) {
  EXPECT_FALSE(
      Next(GroupOf({kNode1, kNode2, kNode3}), {{kFour, false, "host:1", {}, ""}}).has_value());
}

TEST(MembersTest, AnAdmittedNodeLearnsFirstAndVotesWhenItHasCaughtUp) {
  auto step = Next(GroupOf({kNode1, kNode2, kNode3}), {Admitted(kFour)});
  ASSERT_TRUE(step.has_value());
  EXPECT_EQ(step->change.steps,
            (std::vector<ConfChangeStep>{{ConfChangeType::kAddLearner, kFour}}));
  raft::GroupStatus group = GroupOf({kNode1, kNode2, kNode3}, {kFour});
  group.members[kFour].match = 1000 - kPromoteWithinEntries - 1;
  EXPECT_FALSE(Next(group, {Admitted(kFour)}).has_value());
  group.members[kFour].match = 1000 - kPromoteWithinEntries;
  step = Next(group, {Admitted(kFour)});
  ASSERT_TRUE(step.has_value());
  EXPECT_EQ(step->change.steps, (std::vector<ConfChangeStep>{{ConfChangeType::kAddVoter, kFour}}));
  group.members[kFour].active = false;
  EXPECT_FALSE(Next(group, {Admitted(kFour)}).has_value());
  EXPECT_FALSE(Next(GroupOf({kNode1, kNode2, kNode3, kFour}), {Admitted(kFour)}).has_value());
}

TEST(MembersTest, WhoHasAcknowledgedNothingDoesNotVoteHoweverShortTheLog) {
  raft::GroupStatus group = GroupOf({kNode1, kNode2, kNode3}, {kFour});
  group.last = kPromoteWithinEntries / 2;
  group.members[kFour] = {0, /*active=*/true, /*learner=*/true};
  EXPECT_FALSE(Next(group, {Admitted(kFour, kNode2)}).has_value());
  group.members[kFour].match = 1;
  EXPECT_TRUE(Next(group, {Admitted(kFour, kNode2)}).has_value());
}

NodeRow Waits(NodeId node) { return {node, false, "host:1", {}, "token", /*odd_voters=*/true}; }

TEST(MembersTest, OneNodeBecomesThreeInOneStepAndNeverTwo) {
  const std::vector<NodeRow> nodes = {Waits(kNode2), Waits(kNode3)};
  EXPECT_FALSE(Next(GroupOf({kNode1}, {kNode2}), {Waits(kNode2)}).has_value());
  // The second one is there, and has not caught up.
  raft::GroupStatus group = GroupOf({kNode1}, {kNode2, kNode3});
  group.members[kNode3].match = 1;
  EXPECT_FALSE(Next(group, nodes).has_value());
  group.members[kNode3].match = 1000;
  group.members[kNode2].active = false;
  EXPECT_FALSE(Next(group, nodes).has_value());
  group.members[kNode2].active = true;
  const auto step = Next(group, nodes);
  ASSERT_TRUE(step.has_value());
  EXPECT_EQ(step->change.steps, (std::vector<ConfChangeStep>{{ConfChangeType::kAddVoter, kNode2},
                                                             {ConfChangeType::kAddVoter, kNode3}}));
  EXPECT_TRUE(step->change.EntersJoint());
  EXPECT_EQ(step->what, "nodes 2, 3 become voters together");
  EXPECT_FALSE(Next(GroupOf({kNode1, kNode2, kNode3}), nodes).has_value());
}

TEST(MembersTest, WhoWaitsForAnOddNumberIsNoLongerHeldUpWhenAnotherMadeItEven) {
  // One of the two was lost before it voted, and another took its part.
  const std::vector<NodeRow> nodes = {Waits(kNode2), Removed(kNode3), Admitted(kFour)};
  auto step = Next(GroupOf({kNode1}, {kNode2, kFour}), nodes);
  ASSERT_TRUE(step.has_value());
  EXPECT_EQ(step->change.steps, (std::vector<ConfChangeStep>{{ConfChangeType::kAddVoter, kFour}}));
  step = Next(GroupOf({kNode1, kFour}, {kNode2}), nodes);
  ASSERT_TRUE(step.has_value());
  EXPECT_EQ(step->change.steps, (std::vector<ConfChangeStep>{{ConfChangeType::kAddVoter, kNode2}}));
}

TEST(MembersTest, OfFourThatWaitTwoBeginBeforeTheOthersAreThere) {
  const std::vector<NodeRow> nodes = {Waits(kNode2), Waits(kNode3), Waits(kFour), Waits(kFive)};
  auto step = Next(GroupOf({kNode1}, {kNode2, kNode3, kFour}), nodes);
  ASSERT_TRUE(step.has_value());
  EXPECT_EQ(step->change.steps, (std::vector<ConfChangeStep>{{ConfChangeType::kAddVoter, kNode2},
                                                             {ConfChangeType::kAddVoter, kNode3}}));
  step = Next(GroupOf({kNode1, kNode2, kNode3}, {kFour}), nodes);
  ASSERT_TRUE(step.has_value());
  EXPECT_EQ(step->change.steps,
            (std::vector<ConfChangeStep>{{ConfChangeType::kAddLearner, kFive}}));
  step = Next(GroupOf({kNode1, kNode2, kNode3}, {kFour, kFive}), nodes);
  ASSERT_TRUE(step.has_value());
  EXPECT_EQ(step->change.steps.size(), 2u);
}

// Removed while it joined, it would lead a queue group and never hear that it is to go.
TEST(MembersTest, NobodyVotesWhomTheControlGroupDoesNotTellWhatItWants) {
  const raft::GroupStatus group = GroupOf({kNode1, kNode2, kNode3}, {kFour});
  EXPECT_FALSE(Next(group, {Admitted(kFour)}, kNode1, true, /*may_vote=*/false).has_value());
  EXPECT_TRUE(Next(group, {Admitted(kFour)}).has_value());
  raft::GroupStatus control = group;
  EXPECT_TRUE(IsMember(kNode2, control) && IsMember(kFour, control));
  control.learners.clear();
  EXPECT_FALSE(IsMember(kFour, control));
  control.voters_outgoing = {kFour};
  EXPECT_TRUE(IsMember(kFour, control));
}

TEST(MembersTest, ALearnerOfTheControlGroupStaysUntilTheOthersDroppedIt) {
  const raft::GroupStatus group = GroupOf({kNode1, kNode2, kNode3}, {kFour});
  EXPECT_FALSE(Next(group, {Removed(kFour)}, kNode1, /*may_leave=*/false).has_value());
  EXPECT_TRUE(Next(group, {Removed(kFour)}).has_value());
}

TEST(MembersTest, AReplacementTakesThePlaceInOneStep) {
  const auto step =
      Next(GroupOf({kNode1, kNode2, kNode3}, {kFour}), {Admitted(kFour, /*replaces=*/kNode2)});
  ASSERT_TRUE(step.has_value());
  EXPECT_EQ(step->change.steps, (std::vector<ConfChangeStep>{{ConfChangeType::kAddVoter, kFour},
                                                             {ConfChangeType::kRemove, kNode2}}));
  EXPECT_TRUE(step->change.EntersJoint());
}

TEST(MembersTest, InTheControlGroupTheReplacedNodeStaysUntilTheOthersDroppedIt) {
  const raft::GroupStatus group = GroupOf({kNode1, kNode2, kNode3}, {kFour});
  // Nor does the other vote beside it: with node 2 down three of four would be all who are left.
  EXPECT_FALSE(Next(group, {Admitted(kFour, kNode2)}, kNode1, /*may_leave=*/false).has_value());
  const auto step = Next(group, {Admitted(kFour, kNode2)});
  ASSERT_TRUE(step.has_value());
  EXPECT_TRUE(step->change.EntersJoint());
}

// A node that had joined itself is no newcomer when another has taken its place.
TEST(MembersTest, WhoWasReplacedDoesNotJoinAgain) {
  EXPECT_FALSE(Next(GroupOf({kNode1, kNode3, kFour}), {Admitted(kNode2), Admitted(kFour, kNode2)})
                   .has_value());
}

TEST(MembersTest, WhoWasReplacedEverywhereIsRecordedAsRemoved) {
  const auto replaced = [](const std::vector<NodeRow>& nodes, std::vector<NodeId> members) {
    return Replaced(nodes, [&members](NodeId node) {
      return std::find(members.begin(), members.end(), node) != members.end();
    });
  };
  const std::vector<NodeRow> nodes = {Admitted(kFour, kNode2)};
  EXPECT_EQ(replaced(nodes, {kNode1, kNode2, kNode3}), std::nullopt);
  EXPECT_EQ(replaced(nodes, {kNode1, kNode2, kNode3, kFour}), std::nullopt);
  EXPECT_EQ(replaced(nodes, {kNode1, kNode3, kFour}), kNode2);
  EXPECT_EQ(replaced({Removed(kNode2), Admitted(kFour, kNode2)}, {kNode1, kNode3, kFour}),
            std::nullopt);
}

TEST(MembersTest, ALeaderThatIsReplacedHandsOverInBetween) {
  auto step =
      Next(GroupOf({kNode1, kNode2, kNode3}, {kFour}), {Admitted(kFour, /*replaces=*/kNode1)});
  ASSERT_TRUE(step.has_value());
  EXPECT_EQ(step->change.steps, (std::vector<ConfChangeStep>{{ConfChangeType::kAddVoter, kFour}}));
  step = Next(GroupOf({kNode1, kNode2, kNode3, kFour}), {Admitted(kFour, kNode1)});
  ASSERT_TRUE(step.has_value());
  EXPECT_TRUE(step->leave_first);
  raft::GroupStatus group = GroupOf({kNode1, kNode2, kNode3, kFour});
  group.leader = kNode2;
  step = Next(group, {Admitted(kFour, kNode1)}, kNode2);
  ASSERT_TRUE(step.has_value());
  EXPECT_EQ(step->change.steps, (std::vector<ConfChangeStep>{{ConfChangeType::kRemove, kNode1}}));
}

TEST(MembersTest, OneChangeAtATime) {
  raft::GroupStatus group = GroupOf({kNode1, kNode2, kNode3});
  group.voters_outgoing = {kNode1, kNode2};
  EXPECT_FALSE(Next(group, {Admitted(kFour)}).has_value());
  group.voters_outgoing.clear();
  group.handing_over = true;
  EXPECT_FALSE(Next(group, {Admitted(kFour)}).has_value());
}

TEST(MembersTest, ARemovedNodeGoesWhereTheOthersAreAMajority) {
  raft::GroupStatus group = GroupOf({kNode1, kNode2, kNode3});
  group.members[kNode3].active = false;  // The one that goes may be dead.
  auto step = Next(group, {Removed(kNode3)});
  ASSERT_TRUE(step.has_value());
  EXPECT_EQ(step->change.steps, (std::vector<ConfChangeStep>{{ConfChangeType::kRemove, kNode3}}));
  EXPECT_FALSE(Next(group, {Removed(kNode3)}, kNode1, /*may_leave=*/false).has_value());
  group.members[kNode2].active = false;
  EXPECT_FALSE(Next(group, {Removed(kNode3)}).has_value());
  group.members[kNode2] = {/*match=*/0, /*active=*/true};  // It has not answered the new leader.
  EXPECT_FALSE(Next(group, {Removed(kNode3)}).has_value());
}

TEST(MembersTest, ALearnerThatIsRemovedJustGoes) {
  const auto step = Next(GroupOf({kNode1, kNode2, kNode3}, {kFour}), {Removed(kFour)});
  ASSERT_TRUE(step.has_value());
  EXPECT_EQ(step->change.steps, (std::vector<ConfChangeStep>{{ConfChangeType::kRemove, kFour}}));
}

// Node 5 takes the place of node 4 before that one has taken node 1's everywhere: where node 4 came
// too late, node 1 goes, or it would stay in some groups and belong to none of the others for ever.
TEST(MembersTest, WhoTakesAnothersPlaceTakesTheOneThatItWasToTake) {
  const std::vector<NodeRow> nodes = {Admitted(kFour, kNode1), Admitted(kFive, kFour)};
  raft::GroupStatus late = GroupOf({kNode1, kNode2, kNode3}, {kFour, kFive});
  late.leader = kNode2;
  late.members[kFour].active = false;
  const auto step = Next(late, nodes, kNode2);
  ASSERT_TRUE(step.has_value());
  EXPECT_EQ(step->change.steps, (std::vector<ConfChangeStep>{{ConfChangeType::kAddVoter, kFive},
                                                             {ConfChangeType::kRemove, kNode1}}));
  const auto swap = Next(GroupOf({kNode2, kNode3, kFour}, {kFive}), nodes, kNode2);
  ASSERT_TRUE(swap.has_value());
  EXPECT_EQ(swap->change.steps, (std::vector<ConfChangeStep>{{ConfChangeType::kAddVoter, kFive},
                                                             {ConfChangeType::kRemove, kFour}}));
}

TEST(MembersTest, WhosePlaceWasTakenInTheEndGoesToo) {
  const std::vector<NodeRow> nodes = {Admitted(kFour, kNode1), Admitted(kFive, kFour)};
  raft::GroupStatus group = GroupOf({kNode1, kNode2, kNode3, kFive}, {kFour});
  group.leader = kNode2;
  auto step = Next(group, nodes, kNode2);
  ASSERT_TRUE(step.has_value());
  EXPECT_EQ(step->change.steps, (std::vector<ConfChangeStep>{{ConfChangeType::kRemove, kFour}}));
  group = GroupOf({kNode1, kNode2, kNode3, kFive});
  group.leader = kNode2;
  step = Next(group, nodes, kNode2);
  ASSERT_TRUE(step.has_value());
  EXPECT_EQ(step->change.steps, (std::vector<ConfChangeStep>{{ConfChangeType::kRemove, kNode1}}));
}

TEST(MembersTest, OfAChainTheOldestIsRecordedFirst) {
  const auto replaced = [](const std::vector<NodeRow>& nodes, std::vector<NodeId> members) {
    return Replaced(nodes, [&members](NodeId node) {
      return std::find(members.begin(), members.end(), node) != members.end();
    });
  };
  std::vector<NodeRow> nodes = {Admitted(kFour, kNode1), Admitted(kFive, kFour)};
  // Node 4 can't be recorded while node 1 is there: see IsReplacing().
  EXPECT_EQ(replaced(nodes, {kNode1, kNode2, kNode3, kFive}), std::nullopt);
  EXPECT_EQ(replaced(nodes, {kNode2, kNode3, kFive}), kNode1);
  nodes.push_back(Removed(kNode1));
  EXPECT_EQ(replaced(nodes, {kNode2, kNode3, kFive}), kFour);
  nodes[0].removed = true;
  EXPECT_EQ(replaced(nodes, {kNode2, kNode3, kFive}), std::nullopt);
}

TEST(MembersTest, WhatWouldBreakTheMajorityIsRefusedWithTheReason) {
  const auto all = [](NodeId) { return true; };
  const auto not_two = [](NodeId node) { return node != kNode2; };
  EXPECT_TRUE(MayRemove(kNode3, {kNode1, kNode2, kNode3}, all).ok());
  EXPECT_TRUE(MayRemove(kNode2, {kNode1, kNode2, kNode3}, not_two).ok());
  EXPECT_EQ(MayRemove(kNode3, {kNode1, kNode2, kNode3}, not_two).code(),
            absl::StatusCode::kFailedPrecondition);
  EXPECT_EQ(MayRemove(kNode2, {kNode1, kNode2}, all).code(), absl::StatusCode::kFailedPrecondition);
  EXPECT_EQ(MayRemove(kFour, {kNode1, kNode2, kNode3}, all).code(), absl::StatusCode::kNotFound);
}

}  // namespace
}  // namespace holdfast::node
