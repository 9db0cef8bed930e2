#include "node/common/guarded_clock.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

class GuardedClockTest : public testing::TestWithParam<int> {
 protected:
  // Makes two comparisons, a second apart. `others`: the other clocks' offsets from the true time.
  void Compare(const std::vector<absl::Duration>& others, size_t voters) {
    for (int i = 0; i < 2; ++i) {
      Pass(absl::Seconds(1));
      std::vector<GuardedClock::Peer> ahead;
      for (const absl::Duration other : others)
        ahead.push_back({true_time_ + other - system_.Now(), other});
      clock_.Compare(ahead, voters);
    }
  }
  void Pass(absl::Duration time) {
    system_.Advance(time);
    true_time_ += time;
  }

  const absl::Duration jump_ = absl::Hours(24 * GetParam());
  const absl::Duration right_ = absl::ZeroDuration();
  absl::Time true_time_ = absl::FromUnixSeconds(1'800'000'000);
  ManualClock system_{true_time_};
  GuardedClock clock_{system_};
};

TEST_P(GuardedClockTest, AJumpOfOneNodeIsIgnoredFromItsFirstMoment) {
  Compare({right_, right_}, 3);
  system_.JumpWall(jump_);
  EXPECT_EQ(clock_.Now(), true_time_);
  clock_.Compare({{right_}, {right_}}, 3);  // Measured just before the jump.
  EXPECT_EQ(clock_.Now(), true_time_);
  Pass(absl::Hours(5));
  Compare({right_, right_}, 3);
  EXPECT_EQ(clock_.Now(), true_time_);
  EXPECT_EQ(clock_.Jump(), jump_);
  EXPECT_NE(clock_.Warning().find("by 144h,"), std::string::npos) << clock_.Warning();
  system_.JumpWall(-jump_);
  EXPECT_EQ(clock_.Now(), true_time_);
  EXPECT_EQ(clock_.Warning(), "");
}

TEST_P(GuardedClockTest, AJumpIsFollowedOnlyWhenAQuorumHasAgreedForAnHour) {
  Compare({right_, right_, right_, right_}, 5);
  system_.JumpWall(jump_);
  Compare({}, 5);
  Pass(absl::Hours(5));
  Compare({jump_, right_}, 5);
  EXPECT_EQ(clock_.Now(), true_time_);
  Pass(absl::Minutes(59));
  Compare({jump_, jump_, right_}, 5);
  EXPECT_EQ(clock_.Now(), true_time_);
  Pass(absl::Minutes(1));
  Compare({jump_, jump_, right_}, 5);
  EXPECT_EQ(clock_.Now(), true_time_ + jump_);
}

TEST_P(GuardedClockTest, AQuorumFollowsAJumpOfMinutesAtOnce) {
  const absl::Duration jump = absl::Minutes(GetParam());
  Compare({right_, right_}, 3);
  system_.JumpWall(jump);
  Compare({jump, right_}, 3);
  EXPECT_EQ(clock_.Now(), true_time_ + jump);
}

TEST_P(GuardedClockTest, ANodeThatStartsDuringAJumpTakesThePeersTime) {
  system_.JumpWall(jump_);
  for (int i = 0; i < 2; ++i) clock_.Compare({{.ahead = right_, .jump = jump_}, {right_}}, 3);
  EXPECT_EQ(clock_.Now(), true_time_);
}

// As after the pause of a virtual machine.
TEST_P(GuardedClockTest, AJumpToTheConfirmedTimeOfTheOthersIsFollowedAtOnce) {
  Compare({right_, right_}, 3);
  system_.JumpWall(jump_);
  for (int i = 0; i < 2; ++i) clock_.Compare({{.ahead = right_, .confirmed = false}, {right_}}, 3);
  EXPECT_EQ(clock_.Jump(), jump_);
  clock_.Compare({{right_}, {right_}}, 3);
  EXPECT_EQ(clock_.Now(), system_.Now());
}

TEST_P(GuardedClockTest, EachJumpHasItsOwnHourAndOnlyAReturnToThePastHasNone) {
  Compare({right_}, 3);
  for (const int times : {1, 2}) {
    system_.JumpWall(jump_);
    Compare({times * jump_}, 3);
    EXPECT_EQ(clock_.Now(), true_time_);
    Pass(absl::Hours(1));
  }
  Compare({2 * jump_}, 3);
  ASSERT_EQ(clock_.Now(), system_.Now());
  system_.JumpWall(-2 * jump_);
  for (int i = 0; i < 2; ++i) clock_.Compare({{.ahead = right_, .jump = -2 * jump_}}, 3);
  EXPECT_EQ(clock_.Now() == true_time_, GetParam() > 0);
}

TEST_P(GuardedClockTest, AClockThatWasWrongFromTheStartCanBeCorrected) {
  system_.JumpWall(jump_);
  Compare({right_, right_}, 3);
  EXPECT_FALSE(clock_.confirmed());
  system_.JumpWall(-jump_);
  EXPECT_EQ(clock_.Now(), true_time_);
  Compare({right_}, 3);
  EXPECT_TRUE(clock_.confirmed());
}

TEST_P(GuardedClockTest, ASingleNodeFollowsAJumpAfterAnHour) {
  clock_.Confirm();
  system_.JumpWall(jump_);
  clock_.Confirm();
  Pass(absl::Minutes(59));
  clock_.Confirm();
  EXPECT_EQ(clock_.Now(), true_time_);
  Pass(absl::Minutes(1));
  clock_.Confirm();
  EXPECT_EQ(clock_.Now(), true_time_ + jump_);
}

TEST_P(GuardedClockTest, SmallStepsAreFollowedAndDoNotAddUp) {
  clock_.Confirm();
  for (int i = 0; i < 20; ++i) {
    system_.JumpWall(absl::Seconds(GetParam()));
    ASSERT_EQ(clock_.Now(), system_.Now());
    clock_.Confirm();
  }
}

INSTANTIATE_TEST_SUITE_P(Days, GuardedClockTest, testing::Values(6, -6));

}  // namespace
}  // namespace holdfast::node
