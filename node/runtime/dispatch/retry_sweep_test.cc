#include "node/runtime/dispatch/retry_sweep.h"

#include <gtest/gtest.h>

#include "queue/testing/test_queue.h"

namespace holdfast::node {
namespace {

// Node 2 has taken over from node 1.
class RetrySweepTest : public ::testing::Test {
 protected:
  std::string Defer(uint32_t id, uint32_t code, uint64_t node = 1, bool in_doubt = false) {
    queue::testing::MessageSpec message;
    message.id = id;
    EXPECT_TRUE(queue_.Enqueue(message).verdict.ok());
    queue::testing::AttemptSpec attempt;
    attempt.id = id;
    attempt.node = node;
    attempt.next = 300;
    attempt.in_doubt = in_doubt;
    attempt.results = {command::RESULT_DEFERRED};
    EXPECT_TRUE(queue_.Intent(attempt).verdict.ok());
    command::Command outcome = queue::testing::MakeOutcome(attempt);
    outcome.mutable_outcomes()->mutable_attempts(0)->mutable_recipients(0)->set_code(code);
    EXPECT_TRUE(queue_.Apply(outcome).verdict.ok());
    return queue::testing::TestId(id).ToString();
  }
  std::set<std::string> Step() {
    return sweep_.Step(queue_.tables(), queue::testing::AtSecond(10));
  }

  queue::testing::TestQueue queue_{/*check_invariants=*/false};
  RetrySweep sweep_{NodeId{2}};
};

TEST_F(RetrySweepTest, FindsOnlyWhatAnotherNodeDeferredWithoutAReply) {
  const std::string unreached = Defer(1, 0);
  Defer(2, 450);
  Defer(3, 0, /*node=*/2);
  Defer(4, 0, /*node=*/1, /*in_doubt=*/true);
  EXPECT_TRUE(Step().empty());
  sweep_.Begin();
  EXPECT_EQ(Step(), std::set<std::string>{unreached});
}

TEST_F(RetrySweepTest, ReadsALongQueueInStepsAndOnceForEachLeadership) {
  for (uint32_t id = 1; id <= RetrySweep::kRowsPerStep + 5; ++id) Defer(id, 0);
  sweep_.Begin();
  EXPECT_EQ(Step().size(), RetrySweep::kRowsPerStep);
  EXPECT_EQ(Step().size(), 5U);
  sweep_.Begin();
  EXPECT_TRUE(Step().empty());
  sweep_.Reset();
  sweep_.Begin();
  EXPECT_EQ(Step().size(), RetrySweep::kRowsPerStep);
}

}  // namespace
}  // namespace holdfast::node
