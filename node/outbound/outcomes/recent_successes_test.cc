#include "node/outbound/outcomes/recent_successes.h"

#include <gtest/gtest.h>

#include <string>

namespace holdfast::node {
namespace {

TEST(RecentSuccessesTest, ASmallMessageIsNoEvidenceForALargeOne) {
  const absl::Time earlier = absl::FromUnixSeconds(1000);
  const absl::Time later = earlier + absl::Seconds(1);
  RecentSuccesses successes;
  successes.Add({.prompt_bytes = 500}, later);
  successes.Add({.prompt_bytes = 600'000}, earlier);
  EXPECT_EQ(successes.Last({.prompt_bytes = 10'000}), later);
  EXPECT_EQ(successes.Last({.prompt_bytes = 50'000}), earlier);
  EXPECT_EQ(successes.Last({.prompt_bytes = 1'000'000}), earlier);
  EXPECT_EQ(successes.Last({.prompt_bytes = 1'200'000}), absl::InfinitePast());
}

TEST(RecentSuccessesTest, NewSuccessesDisplaceOnlyOldOnesOfTheirCombination) {
  const absl::Time first = absl::FromUnixSeconds(1000);
  RecentSuccesses successes;
  successes.Add({.domain = "0"}, first);
  for (int i = 0; i < 100'000; ++i)
    successes.Add({.host = std::to_string(i)}, first + absl::Seconds(i));
  EXPECT_EQ(successes.Last({.domain = "0"}), first);
  EXPECT_EQ(successes.Last({.host = "0"}), absl::InfinitePast());
  EXPECT_EQ(successes.Last({.host = "99900"}), first + absl::Seconds(99'900));
}

}  // namespace
}  // namespace holdfast::node
