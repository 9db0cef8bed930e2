#include "node/admin/maintenance/nightly_backup.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

TEST(NightlyBackupTest, IsDueOnceEachNightInLocalTime) {
  const absl::TimeZone zone = absl::FixedTimeZone(-5 * 3600);
  const auto at = [&](int day, int hour, int minute) {
    return absl::FromCivil(absl::CivilMinute(2026, 5, day, hour, minute), zone);
  };
  const auto due = [&](absl::Time newest, absl::Time now) {
    return IsBackupDue(newest, now, absl::ZeroDuration(), zone);
  };
  EXPECT_FALSE(due(at(1, 3, 30), at(2, 3, 29)));
  EXPECT_TRUE(due(at(1, 3, 30), at(2, 3, 30)));
  EXPECT_TRUE(due(at(1, 23, 0), at(2, 3, 30)));
  EXPECT_FALSE(due(at(2, 3, 0), at(2, 3, 30)));  // The timer has written it.
  EXPECT_TRUE(due(at(1, 3, 30), at(3, 1, 0)));   // A night was missed.
}

TEST(NightlyBackupTest, TheFirstIsDueAfterAnHour) {
  EXPECT_FALSE(IsBackupDue({}, absl::UnixEpoch(), absl::Minutes(59), absl::UTCTimeZone()));
  EXPECT_TRUE(IsBackupDue({}, absl::UnixEpoch(), absl::Minutes(60), absl::UTCTimeZone()));
}

}  // namespace
}  // namespace holdfast::node
