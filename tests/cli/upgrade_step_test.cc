#include <gtest/gtest.h>

#include "ops/cli/remote/rolling_restart.h"

namespace holdfast::cli {
namespace {

TEST(UpgradeStepTest, AClusterFromBeforeTheMinimumReleaseMustGoThroughIt) {
  admin::ClusterStatusResponse cluster;
  admin::ClusterNode& old = *cluster.add_nodes();
  old.set_node_id(2);
  old.set_version("0.6.0");
  old.set_feature_level(6);
  for (const char* version : {"", "0.6.1", "0.7.0", "0.7.12"})
    EXPECT_TRUE(CheckUpgradeStep(cluster, version).ok()) << version;
  for (const char* version : {"0.8.0~dev", "0.8.0", "0.10.0", "1.0.0"}) {
    EXPECT_TRUE(Message(CheckUpgradeStep(cluster, version)).starts_with("node 2 runs version"))
        << version;
  }
  old.set_feature_level(7);
  EXPECT_TRUE(CheckUpgradeStep(cluster, "0.8.0").ok());
}

}  // namespace
}  // namespace holdfast::cli
