#include "node/inbound/health/slow_commits.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

TEST(SlowCommitsTest, ReportsOnlyWhileTimeoutsLast) {
  SlowCommits watch;
  SlowCommits::Totals totals;
  const auto warns_after = [&](int seconds, double each) {
    std::string warning;
    for (; seconds > 0; --seconds) {
      totals = {totals.submissions + 1, totals.waited + absl::Seconds(each)};
      warning = watch.Add(totals, absl::Seconds(5));
    }
    return !warning.empty();
  };
  EXPECT_FALSE(warns_after(60, 2));
  EXPECT_FALSE(warns_after(15, 5));
  EXPECT_TRUE(warns_after(15, 5));
  EXPECT_FALSE(warns_after(5, 0.01));
}

}  // namespace
}  // namespace holdfast::node
