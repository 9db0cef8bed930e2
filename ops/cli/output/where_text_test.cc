#include "ops/cli/output/where_text.h"

#include <gtest/gtest.h>

#include <string_view>

namespace holdfast::cli {
namespace {

// '1': node is there; '0': it is silent.
admin::ClusterStatusResponse Cluster(std::string_view nodes) {
  admin::ClusterStatusResponse cluster;
  for (const char state : nodes) {
    admin::ClusterNode& node = *cluster.add_nodes();
    node.set_node_id(static_cast<uint64_t>(cluster.nodes_size()));
    node.set_state(state == '1' ? admin::UP : admin::SILENT);
  }
  return cluster;
}

TEST(WhereTextTest, OnlyAQuorumIsKnownToHaveAChange) {
  EXPECT_EQ(WhereItHolds(Cluster("1")), "");
  EXPECT_EQ(WhereItHolds(Cluster("111")), "by a quorum");
  EXPECT_EQ(WhereItHolds(Cluster("101")),
            "by a quorum; node 2 is unreachable and will catch up when it is back");
  EXPECT_EQ(WhereItHolds(Cluster("10101")),
            "by a quorum; nodes 2, 4 are unreachable and will catch up when they are back");
}

TEST(WhereTextTest, WithoutQuorumItNamesTheMissingNodes) {
  EXPECT_EQ(MissingMajority(Cluster("1")), "");
  EXPECT_EQ(MissingMajority(Cluster("110")), "");
  EXPECT_EQ(MissingMajority(Cluster("100")),
            "no quorum: 1 of 3 nodes is reachable, so nothing can be changed. Bring nodes 2 or "
            "3 back; if they are lost permanently, see docs/runbooks/lost-majority.md");
  EXPECT_NE(MissingMajority(Cluster("10")), "");
}

}  // namespace
}  // namespace holdfast::cli
