#include "node/replication/groups/fresh_rows.h"

#include <gtest/gtest.h>

#include <atomic>
#include <thread>

#include "node/replication/groups/fake_groups.h"
#include "node/replication/peers/fake_peers.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kLong = absl::Seconds(30);
constexpr absl::Duration kShort = absl::Milliseconds(300);
const GroupId kGroup{4};

peer_call::Answer PointAnswer(uint64_t index) {
  peer_call::Answer answer;
  answer.mutable_read_point()->set_group(kGroup.value());
  answer.mutable_read_point()->set_index(index);
  return answer;
}

// Answer by themselves, on the thread that asks.
class AnsweringPeers final : public FakePeers {
 public:
  AnsweringPeers() : FakePeers({NodeId{2}, NodeId{3}}) {}
  void Call(NodeId to, peer_call::Request request, absl::Duration /*timeout*/,
            PeerAnswer done) override {
    EXPECT_EQ(request.read_point().group(), kGroup.value());
    answer(to, done);
  }
  std::function<void(NodeId to, const PeerAnswer& done)> answer;
};

// They apply one entry whenever they are asked how far they are, and node 2 leads them.
class ApplyingGroups final : public FakeGroups {
 public:
  ApplyingGroups() { leader = {NodeId{2}, false}; }
  std::optional<raft::GroupStatus> Status(GroupId /*group*/) const override {
    raft::GroupStatus status;
    status.applied = applied < applies_to ? applied++ : applied.load();
    return status;
  }
  void Read(GroupId /*group*/, raft::ReadCallback done, raft::PointCallback confirmed) override {
    read(done, confirmed);
  }

  mutable std::atomic<raft::LogIndex> applied = 0;
  raft::LogIndex applies_to = 1000;
  std::function<void(const raft::ReadCallback&, const raft::PointCallback&)> read;
};

// Node 1.
class FreshRowsTest : public testing::Test {
 protected:
  FreshRowsTest() {
    peers_.answer = [this](NodeId to, const PeerAnswer& done) {
      asked_.push_back(to);
      answer_(done);
    };
  }

  std::vector<LateGroup> Wait(absl::Duration timeout) {
    return FreshRows({groups_, peers_, clock_, NodeId{1}}).Wait({kGroup}, timeout);
  }

  SystemClock clock_;
  ApplyingGroups groups_;
  AnsweringPeers peers_;
  std::vector<NodeId> asked_;
  std::function<void(const PeerAnswer&)> answer_ = [](const PeerAnswer& done) {
    done(PointAnswer(7));
  };
};

TEST_F(FreshRowsTest, RowsAreAwaitedUpToTheLeadersPoint) {
  EXPECT_TRUE(Wait(kLong).empty());
  EXPECT_GE(groups_.applied, 7u);
  EXPECT_EQ(asked_, std::vector<NodeId>{NodeId{2}});
}

TEST_F(FreshRowsTest, ANodeThatDoesNotCatchUpIsLate) {
  groups_.applied = groups_.applies_to = 5;
  const std::vector<LateGroup> late = Wait(kShort);
  ASSERT_EQ(late.size(), 1u);
  EXPECT_EQ(late[0].group, kGroup);
  EXPECT_EQ(late[0].reason, "this node is 2 entries behind");
}

TEST_F(FreshRowsTest, WithoutALeaderNothingIsFresh) {
  groups_.leader = {};
  const std::vector<LateGroup> late = Wait(kShort);
  ASSERT_EQ(late.size(), 1u);
  EXPECT_EQ(late[0].reason, "it has no known leader");
  EXPECT_TRUE(asked_.empty());
}

TEST_F(FreshRowsTest, ARefusalIsAskedAgain) {
  answer_ = [this](const PeerAnswer& done) {
    if (asked_.size() > 1) return done(PointAnswer(7));
    groups_.leader.node = NodeId{3};
    done(absl::FailedPreconditionError("not the leader"));
  };
  EXPECT_TRUE(Wait(kLong).empty());
  EXPECT_EQ(asked_, (std::vector<NodeId>{NodeId{2}, NodeId{3}}));
}

TEST_F(FreshRowsTest, ALeaderThatIsSilentIsSaidToBe) {
  PeerAnswer kept;
  answer_ = [&kept](const PeerAnswer& done) { kept = done; };
  const std::vector<LateGroup> late = Wait(kShort);
  ASSERT_EQ(late.size(), 1u);
  EXPECT_EQ(late[0].reason, "its leader did not answer in time");
  kept(PointAnswer(7));  // Nobody waits for it any more.
}

TEST_F(FreshRowsTest, WhoeverLeadsByNowIsAskedAndTheFirstAnswerCounts) {
  PeerAnswer kept;
  answer_ = [this, &kept](const PeerAnswer& done) {
    if (asked_.size() == 1) {
      kept = done;
      groups_.leader.node = NodeId{3};
      return;
    }
    // The one that hung answers first, late though it is.
    kept(PointAnswer(7));
    done(absl::FailedPreconditionError("not the leader"));
  };
  EXPECT_TRUE(Wait(kLong).empty());
  EXPECT_EQ(asked_, (std::vector<NodeId>{NodeId{2}, NodeId{3}}));
}

TEST_F(FreshRowsTest, WhoWasJustElectedAsksItself) {
  groups_.leader = {NodeId{1}, false};
  groups_.read = [](const raft::ReadCallback& done, const raft::PointCallback&) {
    done(raft::ReadPoint{3, {}});
  };
  EXPECT_TRUE(Wait(kLong).empty());
  EXPECT_TRUE(asked_.empty());
}

TEST_F(FreshRowsTest, ManyThatWaitLeaveThreadsForOthers) {
  std::atomic<int> asked = 0;
  std::atomic<bool> answers = false;
  peers_.answer = [&](NodeId, const PeerAnswer& done) {
    ++asked;
    if (answers) done(PointAnswer(7));
  };
  groups_.applied = 7;
  const FreshRows rows({groups_, peers_, clock_, NodeId{1}});
  std::vector<std::thread> waiting;
  for (int i = 0; i < 4; ++i) {
    waiting.emplace_back([&rows] { EXPECT_TRUE(rows.Wait({kGroup}, kLong).empty()); });
  }
  while (asked < 4) std::this_thread::yield();
  // The others wait for half a minute; this one would, too.
  EXPECT_EQ(rows.Wait({kGroup}, absl::InfiniteDuration()).size(), 1u);
  answers = true;  // They ask again.
  for (std::thread& one : waiting) one.join();
  EXPECT_TRUE(rows.Wait({kGroup}, kLong).empty());
}

TEST_F(FreshRowsTest, WhatIsLedHereIsReadHere) {
  groups_.leader = {NodeId{1}, true};
  // The point comes first, the answer when it is applied.
  groups_.read = [](const raft::ReadCallback& done, const raft::PointCallback& confirmed) {
    confirmed({9, {}});
    done(absl::DeadlineExceededError("a slow disk"));
  };
  EXPECT_TRUE(Wait(kLong).empty());
  EXPECT_GE(groups_.applied, 9u);
  EXPECT_TRUE(asked_.empty());
  groups_.read = [](const raft::ReadCallback& done, const raft::PointCallback&) {
    done(absl::DeadlineExceededError("no majority"));
  };
  const std::vector<LateGroup> late = Wait(kShort);
  ASSERT_EQ(late.size(), 1u);
  EXPECT_EQ(late[0].reason, "no majority");
}

}  // namespace
}  // namespace holdfast::node
