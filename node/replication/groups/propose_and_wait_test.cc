#include "node/replication/groups/propose_and_wait.h"

#include <gtest/gtest.h>

#include "node/replication/groups/fake_groups.h"

namespace holdfast::node {
namespace {

// The leader commits at once. The local replica applies one entry a second.
class LaggingGroups final : public FakeGroups {
 public:
  raft::ProposeResult Change(raft::LogIndex index, absl::Duration timeout,
                             absl::Status verdict = absl::OkStatus()) {
    result_ = {std::move(verdict), index, 1};
    command::Command command;
    command.mutable_audit()->set_verb("test");
    return ProposeAndWait(*this, clock_, kControlGroup, command, {}, clock_.Now() + timeout);
  }
  void ProposeEncoded(GroupId, raft::Proposal, absl::Duration,
                      raft::ProposeCallback done) override {
    done(result_);
  }
  std::optional<raft::GroupStatus> Status(GroupId) const override {
    clock_.Advance(absl::Seconds(1));
    ++replica.applied;
    return replica;
  }

  mutable raft::GroupStatus replica;

 private:
  mutable ManualClock clock_{absl::UnixEpoch()};
  raft::ProposeResult result_;
};

TEST(ProposeAndWaitTest, SucceedsOnlyWhenTheLocalReplicaHasTheChange) {
  LaggingGroups groups;
  EXPECT_TRUE(groups.Change(10, absl::Seconds(30)).status.ok());
  EXPECT_EQ(groups.replica.applied, 10u);
}

TEST(ProposeAndWaitTest, AReplicaThatStaysBehindIsAnErrorWithTheCommittedIndex) {
  for (const absl::Duration timeout : {absl::Seconds(5), absl::Minutes(5)}) {
    const raft::ProposeResult result = LaggingGroups().Change(100, timeout);
    EXPECT_TRUE(absl::IsDeadlineExceeded(result.status)) << result.status;
    EXPECT_EQ(result.index, 100u);
  }
}

TEST(ProposeAndWaitTest, ARefusalKeepsItsReason) {
  const absl::Status refusal = absl::AbortedError("changed concurrently");
  EXPECT_EQ(LaggingGroups().Change(100, absl::Seconds(5), refusal).status, refusal);
}

}  // namespace
}  // namespace holdfast::node
