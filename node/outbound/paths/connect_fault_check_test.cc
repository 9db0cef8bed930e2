#include "node/outbound/paths/connect_fault_check.h"

#include <gtest/gtest.h>

#include <map>
#include <set>
#include <string>
#include <utility>

#include "base/text.h"

namespace holdfast::node {
namespace {

// Node 1 of three. Every probe is answered at once, as `answers_` says; this node's are kept
// waiting if it has no entry there.
class ConnectFaultCheckTest : public ::testing::Test {
 protected:
  void Fail(const std::string& name = "relay:25", uint32_t group = 1) {
    check_.OnFailed({name, "far.test", "a@near.test"}, GroupId{group}, "Connection refused", now_);
  }
  void DeferDomains(int from, int to) {
    for (int i = from; i < to; ++i) {
      ConnectTarget target{format("d{}:25", i), "far.test", ""};
      target.deferred_by = "192.0.2.25";
      check_.OnFailed(target, GroupId{1}, "Later", now_);
    }
  }
  void Reach(const std::string& name) { check_.OnReached({name, "far.test", ""}, now_); }
  void RunFor(absl::Duration length) {
    for (const absl::Duration end = now_ + length; now_ < end; now_ += absl::Milliseconds(250)) {
      for (const ProbeOrder& order : check_.Next({NodeId{2}, NodeId{3}}, now_)) {
        ++probes_;
        if (working_.contains(order.target.name)) {
          check_.OnProbe(order, ProbeResult::kReached, now_);
          continue;
        }
        const auto answer = answers_.find(order.node.value());
        if (answer != answers_.end()) check_.OnProbe(order, answer->second, now_);
      }
    }
  }
  bool LostPath() const { return !check_.State().lost_path.empty(); }
  bool MayExpire() { return check_.ExpiryDelay("relay:25", now_) == absl::ZeroDuration(); }

  ConnectFaultCheck check_{NodeId{1}};
  absl::Duration now_ = absl::Hours(1);
  std::map<uint64_t, ProbeResult> answers_ = {
      {1, ProbeResult::kNotReached}, {2, ProbeResult::kReached}, {3, ProbeResult::kReached}};
  std::set<std::string> working_;  // Next hops that every node reaches.
  int probes_ = 0;
};

TEST_F(ConnectFaultCheckTest, ProbesNothingWithoutAFailure) {
  Reach("relay:25");
  RunFor(absl::Minutes(1));
  EXPECT_EQ(probes_, 0);
  EXPECT_TRUE(MayExpire());
}

TEST_F(ConnectFaultCheckTest, FindsALostPathAndWhoIsBetter) {
  answers_[3] = ProbeResult::kNotReached;
  Fail();
  RunFor(absl::Seconds(4));
  EXPECT_EQ(check_.State().lost_path,
            "no outbound path to relay:25, which node 2 reaches: Connection refused");
  EXPECT_EQ(check_.State().better, std::set<NodeId>{NodeId{2}});
  EXPECT_FALSE(MayExpire());
}

TEST_F(ConnectFaultCheckTest, ALostPathAlsoNamesTheGroupsOfUnexaminedFailures) {
  Fail();
  RunFor(absl::Seconds(4));
  Fail("other:25", 7);
  EXPECT_EQ(check_.State().better_for[GroupId{7}], (std::set<NodeId>{NodeId{2}, NodeId{3}}));
  check_.OnHandedOver(GroupId{7});
  EXPECT_FALSE(check_.State().better_for.contains(GroupId{7}));
}

TEST_F(ConnectFaultCheckTest, DoesNotWaitForAProbeWhosePacketsAreDropped) {
  answers_.erase(1);
  Fail();
  RunFor(absl::Seconds(9));
  EXPECT_FALSE(LostPath());
  RunFor(absl::Seconds(2));
  EXPECT_TRUE(LostPath());
}

TEST_F(ConnectFaultCheckTest, ANextHopThatIsDownForAllMovesNothing) {
  answers_[2] = answers_[3] = ProbeResult::kNotReached;
  Fail();
  EXPECT_FALSE(MayExpire());
  RunFor(absl::Minutes(1));
  EXPECT_FALSE(LostPath());
  EXPECT_TRUE(check_.State().better_for.empty());
  EXPECT_TRUE(MayExpire());
  EXPECT_EQ(probes_, 2);
}

TEST_F(ConnectFaultCheckTest, ANextHopThatHasJustComeBackMovesNothing) {
  answers_[1] = ProbeResult::kReached;
  Fail();
  RunFor(absl::Minutes(1));
  EXPECT_FALSE(LostPath());
  EXPECT_TRUE(MayExpire());
}

TEST_F(ConnectFaultCheckTest, OneFailedProbeIsNotEnough) {
  Fail();
  RunFor(absl::Seconds(1));
  answers_[1] = ProbeResult::kReached;
  RunFor(absl::Seconds(2));
  EXPECT_FALSE(LostPath());
  EXPECT_TRUE(MayExpire());
}

TEST_F(ConnectFaultCheckTest, ProbesWithBackoffUntilThePathIsBack) {
  Fail();
  RunFor(absl::Hours(3));
  EXPECT_TRUE(LostPath());
  EXPECT_LT(probes_, 3 * 190);
  answers_[1] = ProbeResult::kReached;
  RunFor(absl::Seconds(62));
  EXPECT_FALSE(LostPath());
}

TEST_F(ConnectFaultCheckTest, LeadsAgainWhenNobodyIsBetter) {
  Fail();
  RunFor(absl::Seconds(4));
  ASSERT_TRUE(LostPath());
  answers_[2] = answers_[3] = ProbeResult::kNotReached;
  RunFor(absl::Seconds(6));
  EXPECT_FALSE(LostPath());
}

TEST_F(ConnectFaultCheckTest, OneBlockedNextHopAmongManyConcernsOnlyItsGroups) {
  working_ = {"a:25", "b:25"};
  for (const std::string& name : working_) Reach(name);
  now_ += absl::Minutes(30);
  Fail("relay:25", 7);
  RunFor(absl::Seconds(4));
  EXPECT_FALSE(LostPath());
  ASSERT_EQ(check_.State().better_for.size(), 1U);
  EXPECT_EQ(check_.State().better_for.at(GroupId{7}).size(), 2U);
  EXPECT_FALSE(MayExpire());
  check_.OnHandedOver(GroupId{7});
  EXPECT_TRUE(check_.State().better_for.empty());
}

TEST_F(ConnectFaultCheckTest, ThePathIsLostWhenWhatUsedToAnswerFailsToo) {
  for (int i = 0; i < 100; ++i) Reach(format("mx{}:25", i));
  Fail();
  RunFor(absl::Seconds(4));
  EXPECT_TRUE(LostPath());
  for (int i = 0; i < 100; ++i) working_.insert(format("mx{}:25", i));
  RunFor(absl::Seconds(62));
  EXPECT_FALSE(LostPath());
}

TEST_F(ConnectFaultCheckTest, DeadDomainsDoNotDelayTheExaminationOfAKnownNextHop) {
  const auto answers = std::exchange(answers_, {});
  for (int i = 0; i < 100; ++i) Fail(format("dead{}:25", i));
  RunFor(absl::Seconds(1));
  answers_ = answers;
  Reach("relay:25");
  Fail();
  RunFor(absl::Seconds(4));
  EXPECT_TRUE(LostPath());
}

TEST_F(ConnectFaultCheckTest, ALongOutageDoesNotHideALocalFaultThatFollows) {
  Reach("relay:25");
  answers_[2] = answers_[3] = ProbeResult::kNotReached;
  for (int minute = 0; minute < 60; ++minute) {
    Fail();
    RunFor(absl::Minutes(1));
  }
  answers_[3] = ProbeResult::kReached;
  Fail();
  RunFor(absl::Seconds(4));
  EXPECT_TRUE(LostPath());
}

TEST_F(ConnectFaultCheckTest, ManyFailuresCostFewProbes) {
  for (int i = 0; i < 1000; ++i) Fail(format("mx{}:25", i));
  RunFor(absl::Seconds(4));
  EXPECT_TRUE(LostPath());
  EXPECT_LE(probes_, 12 * 5);
}

TEST_F(ConnectFaultCheckTest, AHostThatDefersManyDomainsGetsFewProbes) {
  answers_[2] = answers_[3] = ProbeResult::kNotReached;
  for (int minute = 0; minute < 60; ++minute) {
    DeferDomains(minute, minute + 5);
    RunFor(absl::Minutes(1));
  }
  EXPECT_LE(probes_, 2 * 7);
}

TEST_F(ConnectFaultCheckTest, AHostThatDefersOnlyThisNodeGetsFewProbes) {
  Reach("same-host:25");
  DeferDomains(0, 20);
  RunFor(absl::Minutes(1));
  probes_ = 0;
  RunFor(absl::Minutes(59));
  EXPECT_TRUE(LostPath());
  EXPECT_LE(probes_, 3 * 4);
  answers_[1] = ProbeResult::kReached;
  RunFor(absl::Minutes(31));
  EXPECT_FALSE(LostPath());
}

TEST_F(ConnectFaultCheckTest, MailDoesNotExpireWhileNoPeerAnswers) {
  answers_[2] = answers_[3] = ProbeResult::kNoAnswer;
  Fail();
  RunFor(absl::Minutes(1));
  EXPECT_EQ(check_.ExpiryDelay("relay:25", now_), absl::Seconds(5));
  RunFor(absl::Hours(1));
  EXPECT_EQ(check_.ExpiryDelay("relay:25", now_), absl::Minutes(5));
  answers_[2] = ProbeResult::kNotReached;
  RunFor(absl::Seconds(6));
  EXPECT_TRUE(MayExpire());
}

TEST_F(ConnectFaultCheckTest, MailDoesNotExpireOnAnOldResult) {
  answers_[2] = answers_[3] = ProbeResult::kNotReached;
  Fail();
  RunFor(absl::Minutes(11));
  Fail();
  EXPECT_FALSE(MayExpire());
  RunFor(absl::Seconds(1));
  EXPECT_TRUE(MayExpire());
}

}  // namespace
}  // namespace holdfast::node
