// A store reverts unnoticed and votes, so that a group has two histories.
#include <gtest/gtest.h>

#include "tests/raft/host/host_cluster.h"

namespace holdfast::raft {
namespace {

struct Fork {
  const char* name;
  int old_entries;
  int new_entries;
  int old_elections;  // After the fork. The new history has one.
};

class DivergenceTest : public testing::TestWithParam<Fork> {
 protected:
  static GroupHostOptions ShortLogs() {
    GroupHostOptions options;
    options.log_entries_kept = 20;
    return options;
  }
  void Commit(std::string_view prefix, int count) {
    for (int i = 0; i < count; ++i) {
      const std::string command = holdfast::format("{} {}", prefix, i);
      ASSERT_TRUE(cluster_.Propose(cluster_.AwaitLeader(), command).status.ok());
    }
  }
  void Run(int ticks) {
    for (int tick = 0; tick < ticks; ++tick) cluster_.Tick();
  }

  HostCluster cluster_{3, ShortLogs()};
};

TEST_P(DivergenceTest, IsReportedAndBothHistoriesAreKept) {
  const NodeId keeper = cluster_.AwaitLeader();
  const NodeId reverted{keeper.value() % 3 + 1};
  const NodeId absent{reverted.value() % 3 + 1};
  Commit("common", 2);
  cluster_.Crash(reverted);
  cluster_.KeepDisk(reverted);
  cluster_.Restart(reverted);
  cluster_.Crash(absent);
  for (int i = 0; i < GetParam().old_elections; ++i) {
    const NodeId leader = cluster_.AwaitLeader();
    const NodeId next = leader == keeper ? reverted : keeper;
    cluster_.host(leader).TransferLeadership(kGroup, next);
    ASSERT_TRUE(cluster_.RunUntil([&] { return cluster_.Leader() == next; }));
  }
  Commit("old", GetParam().old_entries);
  cluster_.Crash(keeper);
  cluster_.Crash(reverted);
  cluster_.BringDiskBack(reverted);
  cluster_.Restart(reverted);
  cluster_.Restart(absent);
  Commit("new", GetParam().new_entries);
  cluster_.Restart(keeper);
  Run(200);

  const NodeId leader = cluster_.AwaitLeader();
  for (const NodeId node : {reverted, absent}) {
    EXPECT_TRUE(cluster_.host(keeper).Health().diverged.contains(node));
    EXPECT_TRUE(cluster_.host(node).Health().diverged.contains(keeper));
  }
  EXPECT_EQ(cluster_.host(leader).Status(kGroup)->members[keeper].match, 0u);
  EXPECT_NE(cluster_.Row(keeper, "command old 0"), "");
  EXPECT_EQ(cluster_.Row(keeper, "command new 0"), "");
  Commit("later", 1);
  for (const NodeId node : {reverted, absent}) EXPECT_NE(cluster_.Row(node, "command new 0"), "");
}

INSTANTIATE_TEST_SUITE_P(Forks, DivergenceTest,
                         testing::Values(Fork{"OldIsLonger", 8, 2, 0}, Fork{"NewIsLonger", 3, 8, 0},
                                         Fork{"SameTermAndOldIsLonger", 8, 2, 1},
                                         Fork{"SameTermAndNewIsLonger", 3, 8, 1},
                                         Fork{"OldHasTheHigherTerm", 3, 8, 4},
                                         Fork{"OldIsTruncated", 60, 2, 0},
                                         Fork{"NewIsTruncated", 3, 60, 0}),
                         [](const auto& fork) { return fork.param.name; });

}  // namespace
}  // namespace holdfast::raft
