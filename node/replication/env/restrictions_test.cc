#include "node/replication/env/restrictions.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

// A member that started 100 s ago, and was confirmed a second ago.
class RestrictionsTest : public testing::Test {
 protected:
  RestrictionsTest() {
    facts_.now = absl::Seconds(100);
    facts_.membership.control = control_;
  }
  void ExpectFenced(Restriction restriction) const {
    for (const Activity activity : {Activity::kAccept, Activity::kDeliver, Activity::kExpire})
      EXPECT_EQ(FindRestriction(facts_, activity), restriction) << static_cast<int>(activity);
  }

  const ControlKnowledge control_{.age_max = absl::Seconds(30),
                                  .suspension_min = absl::Seconds(2),
                                  .checked_at = absl::Seconds(100),
                                  .resumed_at = absl::ZeroDuration(),
                                  .confirmed_at = absl::Seconds(99)};
  NodeFacts facts_;
};

TEST_F(RestrictionsTest, ConfirmationLastsThirtySeconds) {
  facts_.membership.control->confirmed_at = absl::Seconds(70);
  ExpectFenced(Restriction::kNone);
  facts_.membership.control->confirmed_at -= absl::Milliseconds(1);
  ExpectFenced(Restriction::kOutdated);
  EXPECT_EQ(FindRestriction(facts_, Activity::kCommit), Restriction::kNone);
}

TEST_F(RestrictionsTest, ConfirmationFromBeforeASuspensionDoesNotCount) {
  facts_.membership.control->resumed_at = absl::Seconds(100);
  ExpectFenced(Restriction::kCatchingUp);
}

TEST_F(RestrictionsTest, SuspensionFencesBeforeTheNextCheckNoticesIt) {
  facts_.now += absl::Seconds(3);
  ExpectFenced(Restriction::kCatchingUp);
}

TEST_F(RestrictionsTest, SingleNodeIsAlwaysCurrent) {
  facts_.membership.control.reset();
  facts_.now += absl::Hours(72);
  ExpectFenced(Restriction::kNone);
}

TEST_F(RestrictionsTest, MissingQuorumIsNamedBeforeItsConsequence) {
  facts_.membership.control->confirmed_at = absl::Seconds(1);
  facts_.no_leader = true;
  EXPECT_EQ(FindRestriction(facts_, Activity::kAccept), Restriction::kNoQuorum);
  facts_.membership.member_of_other_formation = NodeId{2};
  EXPECT_EQ(FindRestriction(facts_, Activity::kAccept), Restriction::kOtherFormation);
}

TEST_F(RestrictionsTest, OtherFormationDoesNotStopAQuorum) {
  facts_.membership.member_of_other_formation = NodeId{2};
  ExpectFenced(Restriction::kNone);
}

TEST_F(RestrictionsTest, RemovedNodeFinishesMessagesAndSupersededNodeDoesNot) {
  facts_.membership.removed = true;
  ExpectFenced(Restriction::kRemoved);
  EXPECT_EQ(FindRestriction(facts_, Activity::kCommit), Restriction::kNone);
  facts_.membership = {.recovered_member = NodeId{3}};
  ExpectFenced(Restriction::kSuperseded);
  EXPECT_EQ(FindRestriction(facts_, Activity::kCommit), Restriction::kSuperseded);
}

TEST_F(RestrictionsTest, WaitForHellosDelaysOnlyDelivery) {
  facts_.membership.awaits_members = true;
  EXPECT_EQ(FindRestriction(facts_, Activity::kAccept), Restriction::kNone);
  EXPECT_EQ(FindRestriction(facts_, Activity::kDeliver), Restriction::kAwaitsMembers);
}

TEST_F(RestrictionsTest, NodeThatRefusesMailForLackOfResourcesStillDelivers) {
  for (bool NodeFacts::* const fact :
       {&NodeFacts::stopping, &NodeFacts::drained, &NodeFacts::disk_reserve_reached,
        &NodeFacts::disk_behind, &NodeFacts::cluster_space_short, &NodeFacts::overloaded}) {
    NodeFacts facts = facts_;
    facts.*fact = true;
    EXPECT_NE(FindRestriction(facts, Activity::kAccept), Restriction::kNone);
    EXPECT_EQ(FindRestriction(facts, Activity::kDeliver), Restriction::kNone);
  }
}

}  // namespace
}  // namespace holdfast::node
