#include "node/admin/explain/mailing_estimate.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

class MailingEstimateTest : public ::testing::Test {
 protected:
  using Pace = peer_call::DestinationPace;
  static constexpr int64_t kMidnight = int64_t{20'000} * 86'400;

  admin::MailingEstimate Estimate() const {
    return EstimateMailing(backlog_, absl::FromUnixSeconds(kMidnight));
  }
  int64_t Seconds() const { return Estimate().end().seconds() - kMidnight; }

  MailingBacklog backlog_{
      .receivers = {{"fast.test", 4000, 95}, {"slow.test", 1000, 5, Pace::RECEIVER_RATE}},
      .accepted = 6000,
      .rate = 100,
      .receivers_rate = 100};
};

TEST_F(MailingEstimateTest, TheSlowestReceiverDecides) {
  EXPECT_EQ(Seconds(), 200);
  EXPECT_EQ(Estimate().receivers(0).limited_by(), "none");
  EXPECT_EQ(Estimate().receivers(1).limited_by(), "receiver");
}

TEST_F(MailingEstimateTest, UnexpandedRecipientsAndOtherMailCount) {
  backlog_.accepted = 12'000;
  backlog_.unexpanded = 6000;
  EXPECT_EQ(Seconds(), 400);
  backlog_.rate = 50;
  EXPECT_EQ(Seconds(), 800);
}

TEST_F(MailingEstimateTest, StragglersDoNotDecideButALargeClosedReceiverDoes) {
  backlog_.deferred = 40;
  backlog_.receivers.push_back({"tiny.test", 3, 0.002, Pace::SLOW_START});
  backlog_.receivers.push_back({"closed.test", 10, 0, Pace::CLOSED});
  EXPECT_EQ(Seconds(), 200);
  EXPECT_EQ(Estimate().stalled(), 50u);
  backlog_.receivers.back().waiting = 500;
  EXPECT_FALSE(Estimate().has_end());
}

TEST_F(MailingEstimateTest, ALowConfiguredRateNeedsNoMeasurement) {
  backlog_.receivers[1] = {"slow.test", 1000, 0, Pace::NONE, 0.01, "next_hops.message_rate"};
  EXPECT_EQ(Seconds(), 100'000);
  EXPECT_EQ(Estimate().receivers(1).setting(), "next_hops.message_rate");
}

TEST_F(MailingEstimateTest, AllReceiversShareTheRateOfTheStream) {
  backlog_.receivers[1].limit = Pace::NONE;
  backlog_.stream_rate_max = 100;
  EXPECT_EQ(Seconds(), 50);
  EXPECT_EQ(Estimate().receivers(1).setting(), "streams.message_rate");
}

TEST_F(MailingEstimateTest, AWaitForTheStreamNeedsNoMeasurement) {
  backlog_.stream_rate_max = 1000;
  backlog_.receivers[0].waits_for_setting = "streams.message_rate";
  EXPECT_EQ(Estimate().receivers(0).setting(), "streams.message_rate");
}

TEST_F(MailingEstimateTest, WarmUpGrowsEachDay) {
  backlog_.receivers[1].warm_up = {200, 400, 800};
  EXPECT_EQ(Seconds(), (48 + 11) * 3600);
  EXPECT_EQ(Estimate().receivers(1).limited_by(), "warm-up");
}

}  // namespace
}  // namespace holdfast::node
