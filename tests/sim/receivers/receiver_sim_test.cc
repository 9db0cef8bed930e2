#include "tests/sim/receivers/receiver_sim.h"

#include <gtest/gtest.h>

namespace holdfast::raft_test {
namespace {

TEST(ReceiverSimTest, UnknownLimitsAreFoundWithFewRefusals) {
  const ReceiverSummary summary = SummarizeReceivers(1, 20);
  SCOPED_TRACE(summary.text);
  EXPECT_GE(summary.share, 0.7);
  EXPECT_LE(summary.reply_ratio, 1);
  EXPECT_LE(summary.connections_while_closed, 20u);
}

}  // namespace
}  // namespace holdfast::raft_test
