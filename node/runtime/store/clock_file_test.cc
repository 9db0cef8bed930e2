#include "node/runtime/store/clock_file.h"

#include <gtest/gtest.h>

#include <filesystem>

#include "node/config/small_file.h"

namespace holdfast::node {
namespace {

class ClockFileTest : public testing::Test {
 protected:
  static constexpr absl::Duration kMonth = absl::Hours(720);

  ClockFileTest() { Run("first"); }
  ~ClockFileTest() override { std::filesystem::remove(testing::TempDir() + "/clock"); }

  // Returns the jump that a new process ignores from its start.
  absl::Duration Run(const std::string& boot) {
    system_.Advance(absl::Minutes(1));
    GuardedClock clock(system_);
    ClockFile file(testing::TempDir(), boot, clock);
    const absl::Duration jump = clock.Jump();
    clock.Confirm();
    file.Tick();
    return jump;
  }

  ManualClock system_{absl::FromUnixSeconds(1'800'000'000)};
};

TEST_F(ClockFileTest, AJumpStaysIgnoredAfterARestartOrRebootUntilItIsCorrected) {
  system_.JumpWall(kMonth);
  EXPECT_EQ(Run("first"), kMonth);
  EXPECT_EQ(Run("second"), kMonth);
  system_.JumpWall(-kMonth);
  EXPECT_EQ(Run("third"), absl::ZeroDuration());
}

TEST_F(ClockFileTest, DowntimeIsNoJump) {
  system_.Advance(kMonth);
  EXPECT_EQ(Run("first"), absl::ZeroDuration());
  system_.JumpWall(kMonth);
  EXPECT_EQ(Run("second"), absl::ZeroDuration());
}

TEST_F(ClockFileTest, ADamagedFileIsIgnored) {
  ASSERT_TRUE(WriteDurably(testing::TempDir() + "/clock", "1 x").ok());
  EXPECT_EQ(Run("first"), absl::ZeroDuration());
}

}  // namespace
}  // namespace holdfast::node
