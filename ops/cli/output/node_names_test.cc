#include "ops/cli/output/node_names.h"

#include <gtest/gtest.h>

#include "proto/admin.pb.h"

namespace holdfast::cli {
namespace {

MemberNames SomeNodeNames() {
  admin::ClusterStatusResponse cluster;
  uint64_t id = 0;
  for (const char* const name : {"a.test", "b\x1b.test", "[127.0.0.1]", ""}) {
    admin::ClusterNode& one = *cluster.add_nodes();
    one.set_node_id(++id);
    one.set_hostname(name);
  }
  return MemberNames(cluster.nodes());
}

TEST(NodeNamesTest, TheFirstMentionGetsTheName) {
  const MemberNames names = SomeNodeNames();
  EXPECT_EQ(names.In("Node 1: start node 1."), "Node 1 (a.test): start node 1.");
  EXPECT_EQ(names.In("nodes 1, 3 or 2"), "nodes 1 (a.test), 3 or 2 (b?.test)");
  EXPECT_EQ(names.In("`x`: node 1 and 2 more"), "`x`: node 1 (a.test) and 2 more");
}

TEST(NodeNamesTest, OtherTextStays) {
  for (const char* const text :
       {"", "node ", "node 4", "node 12", "--node 1", "inode 1", "node 1.2.3.4", "`a node 1`",
        "\"451 node 1", "node 1 (a.test)", "node 99999999999999999999999"}) {
    EXPECT_EQ(SomeNodeNames().In(text), text);
  }
}

}  // namespace
}  // namespace holdfast::cli
