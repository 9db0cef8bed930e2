#include "node/runtime/cluster/transfer_grace.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

// One queue group, whose leader of term 5 has just gone.
class TransferGraceTest : public testing::Test {
 protected:
  TransferGraceTest() {
    status_.group = GroupId{1};
    status_.term = 5;
    EXPECT_FALSE(AcceptsAt(absl::ZeroDuration())) << "before the first leader";
    SetLeader(NodeId{2});
    EXPECT_TRUE(AcceptsAt(absl::ZeroDuration()));
    SetLeader(NodeId{});
  }

  void SetLeader(NodeId leader) {
    status_.leader = leader;
    leaders_.SetElsewhere(status_.group, leader);
  }

  bool AcceptsAt(absl::Duration now) {
    leaders_.SetFallback(grace_.Update({status_}, leaders_, now));
    EXPECT_EQ(leaders_.Next() == status_.group, leaders_.AnyHasLeader());
    return leaders_.AnyHasLeader();
  }

  raft::GroupStatus status_;
  LeaderTable leaders_{1};
  TransferGrace grace_;
};

TEST_F(TransferGraceTest, AVoterAcceptsMailUntilThePeriodEnds) {
  EXPECT_TRUE(leaders_.AnyHasLeader()) << "before the next tick";
  status_.term = 6;
  EXPECT_TRUE(AcceptsAt(TransferGrace::kPeriod / 2));
  EXPECT_FALSE(AcceptsAt(TransferGrace::kPeriod));
}

TEST_F(TransferGraceTest, TheTargetAcceptsMailBeforeItsFirstEntryIsApplied) {
  status_.term = 6;
  status_.role = raft::Role::kCandidate;
  status_.lost_leader = true;
  EXPECT_TRUE(AcceptsAt(absl::Milliseconds(100)));
  status_.role = raft::Role::kLeader;
  status_.leader = NodeId{1};
  EXPECT_TRUE(AcceptsAt(absl::Milliseconds(200)));
}

TEST_F(TransferGraceTest, TheOldLeaderAcceptsMail) {
  status_.term = 6;
  leaders_.Set(status_.group, true);
  EXPECT_TRUE(AcceptsAt(absl::Milliseconds(100)));
  leaders_.Set(status_.group, false);
  EXPECT_TRUE(AcceptsAt(absl::Milliseconds(200)));
}

TEST_F(TransferGraceTest, ALossOfQuorumHasNoGracePeriod) {
  EXPECT_FALSE(AcceptsAt(absl::Milliseconds(100)));
}

TEST_F(TransferGraceTest, LeavingTheTermOfALostLeaderIsNoTransfer) {
  status_.term = 6;
  status_.lost_leader = true;
  EXPECT_FALSE(AcceptsAt(absl::Milliseconds(100)));
}

TEST_F(TransferGraceTest, ANewLeaderBehindABrokenLinkEndsThePeriod) {
  status_.term = 6;
  status_.leader = NodeId{3};
  EXPECT_FALSE(AcceptsAt(absl::Milliseconds(100)));
}

}  // namespace
}  // namespace holdfast::node
