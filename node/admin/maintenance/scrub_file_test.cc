#include "node/admin/maintenance/scrub_file.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

constexpr absl::Time kScrubNow = absl::FromUnixSeconds(1'800'000'000);
constexpr absl::Duration kScrubWeek = absl::Hours(7 * 24);

absl::Duration ScrubDueIn(const std::optional<std::string>& file, uint64_t node = 1) {
  const admin::NodeScrub scrub = ScrubAtStartup(file, NodeId(node), kScrubNow, kScrubWeek);
  return absl::FromUnixSeconds(scrub.next().seconds()) - kScrubNow;
}

std::string ScrubFileDueIn(absl::Duration wait) {
  admin::NodeScrub scrub;
  scrub.mutable_next()->set_seconds(absl::ToUnixSeconds(kScrubNow + wait));
  return EncodeScrubFile(scrub);
}

TEST(ScrubFileTest, NodesBeginAtDifferentHours) {
  EXPECT_EQ(ScrubDueIn(std::nullopt, 1), absl::Hours(2));
  EXPECT_EQ(ScrubDueIn(std::nullopt, 2), absl::Hours(3));
}

TEST(ScrubFileTest, ARestartDoesNotPostponeTheScrub) {
  EXPECT_EQ(ScrubDueIn(ScrubFileDueIn(absl::Hours(50))), absl::Hours(50));
  EXPECT_EQ(ScrubDueIn(ScrubFileDueIn(-absl::Hours(1))), -absl::Hours(1));
}

TEST(ScrubFileTest, ADateFromAWrongClockIsLimitedToTheInterval) {
  EXPECT_EQ(ScrubDueIn(ScrubFileDueIn(50 * kScrubWeek)), kScrubWeek);
}

TEST(ScrubFileTest, ADamagedFileMakesTheScrubDue) {
  const std::string whole = ScrubFileDueIn(absl::Hours(50));
  for (size_t at = 0; at < whole.size(); ++at) {
    std::string file = whole;
    file[at] ^= 1;
    EXPECT_EQ(ScrubDueIn(file), absl::ZeroDuration()) << at;
    EXPECT_EQ(ScrubDueIn(whole.substr(0, at)), absl::ZeroDuration()) << at;
  }
}

}  // namespace
}  // namespace holdfast::node
