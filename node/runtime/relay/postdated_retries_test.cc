#include "node/runtime/relay/postdated_retries.h"

#include <gtest/gtest.h>

#include "queue/testing/test_queue.h"

namespace holdfast::node {
namespace {

TEST(PostdatedRetriesTest, FindsPostdatedMailButNoScheduledMailOrLongWait) {
  constexpr double kDay = 86400;
  queue::testing::TestQueue rows(/*check_invariants=*/false);
  rows.Enqueue({.id = 1, .at = kDay});
  for (uint32_t id = 2; id < 300; ++id) rows.Enqueue({.id = id});
  rows.Outcome({.id = 2, .at = kDay, .next = kDay + 60, .results = {command::RESULT_DEFERRED}});
  rows.Outcome({.id = 3, .next = kDay, .results = {command::RESULT_DEFERRED}});
  rows.Enqueue({.id = 300, .due = kDay});
  rows.Enqueue({.id = 301, .at = kDay, .due = 2 * kDay});
  queue::KeyRange rest = queue::ListRange(queue::UnitList::kReady);
  const absl::Time now = queue::testing::AtSecond(10);
  EXPECT_TRUE(NextPostdated(rows.tables(), now, rest).empty());
  EXPECT_EQ(NextPostdated(rows.tables(), now, rest),
            (std::set{queue::testing::TestId(1).ToString(), queue::testing::TestId(2).ToString()}));
  EXPECT_EQ(rest.from, "");
}

}  // namespace
}  // namespace holdfast::node
