#include "node/runtime/store/crash_file.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

TEST(CrashFileTest, TheBackoffDoublesUntilAnOrderlyStop) {
  const absl::Time now = absl::FromUnixSeconds(1'800'000'000);
  for (const int seconds : {0, 0, 0, 30, 60, 120, 240, 480, 960, 960})
    EXPECT_EQ(CrashFile(testing::TempDir(), now).Backoff(), absl::Seconds(seconds));
  CrashFile(testing::TempDir(), now).Stop();
  EXPECT_EQ(CrashFile(testing::TempDir(), now).Backoff(), absl::ZeroDuration());
}

}  // namespace
}  // namespace holdfast::node
