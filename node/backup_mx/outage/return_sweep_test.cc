#include "node/backup_mx/outage/return_sweep.h"

#include <gtest/gtest.h>

#include "queue/testing/test_queue.h"

namespace holdfast::node {
namespace {

using queue::testing::AtSecond;

void DeferUntilLater(queue::testing::TestQueue& group, uint32_t id, const std::string& to,
                     double at) {
  group.Enqueue({.id = id, .to = {to}});
  group.Outcome({.id = id, .at = at, .next = 3600, .results = {command::RESULT_DEFERRED}});
}

TEST(ReturnSweepTest, FindsOnlyWhatWasDeferredBeforeTheReturn) {
  queue::testing::TestQueue group;
  DeferUntilLater(group, 1, "u@a.test", 10);
  DeferUntilLater(group, 2, "u@a.test", 101);
  DeferUntilLater(group, 3, "u@other.test", 10);
  group.Enqueue({.id = 4, .to = {"u@a.test"}});
  ReturnSweep sweep;
  sweep.Add("a.test", AtSecond(100));
  EXPECT_EQ(sweep.Step(group.tables(), AtSecond(102)).messages,
            std::set{queue::testing::TestId(1)});
  EXPECT_TRUE(sweep.empty());
}

TEST(ReturnSweepTest, WorksInBatchesAndDoesNotReadMailThatIsDue) {
  queue::testing::TestQueue group(/*check_invariants=*/false);
  for (uint32_t id = 1; id <= 250; ++id) DeferUntilLater(group, id, "u@a.test", 10);
  for (uint32_t id = 251; id <= 1000; ++id) group.Enqueue({.id = id, .to = {"u@a.test"}});
  group.tables().ResetCounts();
  ReturnSweep sweep;
  sweep.Add("a.test", AtSecond(100));
  EXPECT_EQ(sweep.Step(group.tables(), AtSecond(100)).messages.size(), 200U);
  EXPECT_EQ(sweep.Step(group.tables(), AtSecond(100)).messages.size(), 50U);
  EXPECT_TRUE(sweep.empty());
  EXPECT_EQ(group.tables().counts().rows_scanned, 250U);
}

}  // namespace
}  // namespace holdfast::node
