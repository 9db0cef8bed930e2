#include "node/admin/overview/node_rates.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

// Samples a node with this counter, and returns its rate.
double SampledRate(NodeRates& rates, int minute, uint64_t accepted, int64_t started = 1,
                   admin::NodeState state = admin::UP) {
  admin::ClusterStatusResponse cluster;
  admin::ClusterNode& node = *cluster.add_nodes();
  node.set_state(state);
  node.set_messages_accepted(accepted);
  node.mutable_started()->set_seconds(started);
  admin::OverviewResponse response;
  response.add_nodes();
  rates.Sample(cluster, absl::Minutes(minute));
  rates.Fill(absl::Minutes(minute), &response);
  return response.nodes(0).accepted();
}

TEST(NodeRatesTest, ABurstCountsForTheWholeWindow) {
  NodeRates rates;
  EXPECT_EQ(SampledRate(rates, 0, 1000), 0);
  for (int minute = 1; minute <= 5; ++minute) {
    EXPECT_EQ(SampledRate(rates, minute, 1300), 300 / minute);
    EXPECT_EQ(rates.Window(absl::Minutes(minute)), absl::Minutes(minute));
  }
  EXPECT_EQ(SampledRate(rates, 6, 1300), 0);
  EXPECT_EQ(rates.Window(absl::Minutes(6)), absl::Minutes(5));
}

TEST(NodeRatesTest, ARestartedNodeIsCountedFromZero) {
  NodeRates rates;
  SampledRate(rates, 0, 10);
  EXPECT_EQ(SampledRate(rates, 2, 40, /*started=*/2), 20);
}

TEST(NodeRatesTest, MailFromBeforeARestartCountsUntilItLeavesTheWindow) {
  NodeRates rates;
  SampledRate(rates, 0, 1000);
  EXPECT_EQ(SampledRate(rates, 1, 1060), 60);
  EXPECT_EQ(SampledRate(rates, 2, 60, /*started=*/2), 60);
  EXPECT_EQ(SampledRate(rates, 3, 60, /*started=*/3), 60);
  EXPECT_EQ(SampledRate(rates, 7, 60, /*started=*/3), 12);
}

TEST(NodeRatesTest, ANodeThatIsDownKeepsItsShare) {
  NodeRates rates;
  SampledRate(rates, 0, 1000);
  SampledRate(rates, 1, 1060);
  EXPECT_EQ(SampledRate(rates, 2, 0, /*started=*/0, admin::SILENT), 30);
  EXPECT_EQ(SampledRate(rates, 3, 1090), 30);
}

}  // namespace
}  // namespace holdfast::node
