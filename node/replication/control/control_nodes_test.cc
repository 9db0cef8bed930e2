#include "node/replication/control/control_nodes.h"

#include <gtest/gtest.h>

#include "proto/command.pb.h"

namespace holdfast::node {
namespace {

TEST(ControlNodesTest, ARebuiltNodeIsAdmittedAfterAllCurrentMembersHaveReportedTwice) {
  using Step = command::RebuildNode;
  MemoryControlTables tables;
  ControlNodes nodes(tables);
  Step step;
  step.set_node_id(4);
  step.set_token("new");
  for (const uint64_t id : {1, 2, 3}) step.add_member_ids(id);
  const auto report = [&](Step::Step kind, const std::vector<uint64_t>& reporters) {
    step.set_step(kind);
    step.set_expected_list_version(nodes.Version() + 1);
    for (const uint64_t id : reporters) {
      step.set_reporter_id(id);
      EXPECT_EQ(nodes.Rebuild(step), ControlVerdict::kApplied);
    }
  };
  const auto admits = [&nodes](const char* token) {
    command::AdmitNode admit;
    admit.set_node_id(4);
    admit.set_token(token);
    return nodes.Admit(admit) == ControlVerdict::kApplied;
  };
  report(Step::BEGIN, {1, 2});
  EXPECT_EQ(RebuildCounts(nodes.All()).at(NodeId(4)), 1);
  report(Step::CLEARED, {1, 2, 3});
  report(Step::FENCED, {1, 2, 3});
  report(Step::CLEARED, {1, 2});
  EXPECT_FALSE(admits("new"));
  command::RemoveNode remove;
  remove.set_node_id(3);
  nodes.Remove(remove);
  EXPECT_EQ(nodes.Rebuild(step), ControlVerdict::kListChanged);
  report(Step::FENCED, {1, 2});
  EXPECT_FALSE(admits("new"));
  report(Step::CLEARED, {1, 2});
  EXPECT_FALSE(admits("other"));
  EXPECT_TRUE(admits("new"));
}

}  // namespace
}  // namespace holdfast::node
