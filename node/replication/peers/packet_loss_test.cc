#include "node/replication/peers/packet_loss.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

TEST(PacketLossTest, ReportsOnlyLastingLoss) {
  PacketLoss loss;
  raft::PacketCounts total;
  const auto run = [&](size_t seconds, int64_t lost_of_100) {
    std::string warning;
    for (size_t i = 0; i < seconds; ++i) {
      total = {total.sent + 100, total.lost + lost_of_100};
      warning = loss.Add({{NodeId{2}, {}}, {NodeId{3}, total}});
    }
    return warning;
  };
  EXPECT_EQ(run(5, 90), "");
  EXPECT_EQ(run(PacketLoss::kSamples, 1), "");
  EXPECT_EQ(run(PacketLoss::kSamples, 10), "10 % of its packets to node 3 are lost");
  total = {};
  EXPECT_EQ(run(2, 10), "10 % of its packets to node 3 are lost");
  EXPECT_EQ(run(PacketLoss::kSamples, 0), "");
}

}  // namespace
}  // namespace holdfast::node
