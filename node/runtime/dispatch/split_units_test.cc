#include "node/runtime/dispatch/split_units.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

TEST(SplitUnitsTest, ADeferredRecipientWaitsForItsRetryAndHoldsUpNoOther) {
  constexpr int64_t kDue = 10;
  constexpr int64_t kRetry = 900;
  SplitUnits units;
  std::vector<AttemptRecipient> open(3);
  for (uint32_t i = 0; i < open.size(); ++i) open[i].index = i;
  // Offers one recipient, and returns it with the next due time. Recipient 0 is always deferred.
  const auto attempt = [&] {
    std::vector<AttemptRecipient> due = open;
    units.SkipDeferred({}, &due);
    const uint32_t offered = due.front().index;
    AttemptReport report;
    report.postponed.resize(due.size() - 1);
    command::AttemptOutcome outcome;
    outcome.set_ended_us(100);
    command::RecipientOutcome& one = *outcome.add_recipients();
    one.set_recipient(offered);
    one.set_result(offered == 0 ? command::RESULT_DEFERRED : command::RESULT_DELIVERED);
    if (offered == 0) outcome.set_next_due_us(kRetry);
    if (offered != 0) open.erase(open.begin() + 1);
    units.Schedule({}, report, kDue, &outcome);
    return std::pair(offered, outcome.next_due_us());
  };
  EXPECT_EQ(attempt(), std::pair(0u, kDue));
  EXPECT_EQ(attempt(), std::pair(1u, kDue));
  EXPECT_EQ(attempt(), std::pair(2u, kRetry));
  EXPECT_EQ(attempt(), std::pair(0u, kRetry));
}

}  // namespace
}  // namespace holdfast::node
