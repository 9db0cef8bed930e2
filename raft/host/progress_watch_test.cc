#include "raft/host/progress_watch.h"

#include <gtest/gtest.h>

namespace holdfast::raft {
namespace {

// Node 1 leads, and has an entry that nodes 2 and 3 lack.
class ProgressWatchTest : public testing::Test {
 protected:
  static GroupHostOptions Options() {
    GroupHostOptions options;
    options.self = NodeId{1};
    return options;
  }
  ProgressWatchTest() {
    group_.role = Role::kLeader;
    group_.leader = NodeId{1};
    group_.term = 2;
    group_.commit = group_.applied = 9;
    group_.voters = {NodeId{1}, NodeId{2}, NodeId{3}};
    for (const NodeId voter : group_.voters) group_.members[voter] = {9, true};
    group_.last = group_.members[NodeId{1}].match = 10;
  }
  bool ResignsWithin(int seconds) {
    for (int sample = 0; sample < 2 * seconds; ++sample) {
      if (!watch_.Sample({group_}, bulk_).resign.empty()) return true;
    }
    return false;
  }

  ProgressWatch watch_{Options()};
  GroupStatus group_;
  uint64_t bytes_ = 0;
  ProgressWatch::BulkProgress bulk_ = [this](NodeId) { return bytes_; };
};

TEST_F(ProgressWatchTest, ALeaderResignsAfterTheStallTimeout) {
  EXPECT_FALSE(ResignsWithin(7));
  EXPECT_TRUE(ResignsWithin(2));
}

TEST_F(ProgressWatchTest, ANarrowLinkToAQuorumIsProgress) {
  bulk_ = [this](NodeId node) { return node == NodeId{2} ? ++bytes_ : 0; };
  EXPECT_FALSE(ResignsWithin(600));
  EXPECT_FALSE(watch_.IsStalled(group_, NodeId{2}));
  EXPECT_TRUE(watch_.IsStalled(group_, NodeId{3}));
}

TEST_F(ProgressWatchTest, TheTrafficOfAnotherGroupHidesNoStall) {
  GroupStatus busy = group_;
  busy.group = GroupId{7};
  for (int sample = 0; sample < 20; ++sample) {
    busy.applied = busy.commit = ++busy.last;
    for (auto& [node, member] : busy.members) member.match = busy.last;
    watch_.Sample({group_, busy}, [this](NodeId) { return ++bytes_; });
  }
  EXPECT_TRUE(watch_.IsStalled(group_, NodeId{2}));
  EXPECT_FALSE(watch_.IsStalled(busy, NodeId{2}));
}

TEST_F(ProgressWatchTest, ApplyGetsLongerWhileTheLogIsWritten) {
  for (auto& [node, member] : group_.members) member.match = group_.commit = group_.last;
  EXPECT_FALSE(ResignsWithin(30));
  EXPECT_TRUE(ResignsWithin(3));
}

TEST_F(ProgressWatchTest, ReconnectingIsNoProgress) {
  bulk_ = [this](NodeId) { return ++bytes_ / 2 % 2 == 0 ? std::optional(bytes_) : std::nullopt; };
  EXPECT_TRUE(ResignsWithin(9));
}

TEST_F(ProgressWatchTest, ALeaderThatNoNodeCanReplaceStays) {
  group_.members[NodeId{3}].active = false;
  EXPECT_FALSE(ResignsWithin(60));
  EXPECT_TRUE(watch_.health().stuck);
  EXPECT_FALSE(watch_.IsStalled(group_, NodeId{3}));
}

}  // namespace
}  // namespace holdfast::raft
