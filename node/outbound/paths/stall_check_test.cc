#include "node/outbound/paths/stall_check.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

class StallCheckTest : public ::testing::Test {
 protected:
  static constexpr absl::Duration kNever = absl::InfiniteDuration();

  void Fail(const std::string& hop = "a", smtp::Phase phase = smtp::Phase::kContent,
            const std::string& queue_id = "1") {
    check_.OnFailure({"192.0.2.2", hop}, {{phase, 5000}, queue_id, 2}, now_);
  }
  void Deliver(const std::string& hop, uint64_t bytes) {
    check_.OnWork({"192.0.2.2", hop}, {smtp::Phase::kFinalDot, bytes}, /*prompt=*/true, now_);
  }
  // Returns the hop and the witness of each finding.
  std::string RunFor(int seconds) {
    for (int i = 0; i < seconds; ++i) {
      for (const StallOrder& order : check_.Next(now_, [](const StallFailure&) { return true; })) {
        ++probes_;
        const absl::Duration takes = takes_[order.source];
        const auto result = takes < order.timeout ? StageResult::kPassed : StageResult::kUnanswered;
        running_.emplace(now_ + std::min(takes, order.timeout), std::pair(order, result));
      }
      now_ += absl::Seconds(1);
      while (!running_.empty() && running_.begin()->first <= now_) {
        const auto ended = running_.extract(running_.begin());
        check_.OnProbe(ended.mapped().first, ended.mapped().second, ended.key());
      }
    }
    std::string found;
    for (const StallFinding& one : check_.TakeFindings()) {
      found.append(one.key.hop).append(std::to_string(one.witness));
    }
    return found;
  }

  StallCheck check_;
  absl::Duration now_ = absl::Hours(1);
  std::vector<absl::Duration> takes_ = {kNever, absl::ZeroDuration(), absl::ZeroDuration()};
  std::multimap<absl::Duration, std::pair<StallOrder, StageResult>> running_;
  size_t probes_ = 0;
};

TEST_F(StallCheckTest, OneWorkingWitnessIsEnough) {
  takes_[1] = kNever;
  Fail();
  EXPECT_EQ(RunFor(15), "a2");
}

TEST_F(StallCheckTest, AHostThatIsSlowForAllIsProbedWithBackoff) {
  takes_ = {absl::Seconds(24), absl::Seconds(20), absl::Seconds(20)};
  for (int minute = 0; minute < 60; ++minute) {
    Fail();
    EXPECT_EQ(RunFor(60), "");
  }
  EXPECT_LT(probes_, 50U);
}

TEST_F(StallCheckTest, AHostThatGoesDownMeanwhileBlamesNobody) {
  takes_ = {kNever, absl::Seconds(6), absl::Seconds(6)};
  Fail();
  RunFor(7);
  takes_ = {kNever, kNever, kNever};
  EXPECT_EQ(RunFor(120), "");
}

TEST_F(StallCheckTest, OnlyAMessageOfTheSameSizeRefutesAFailure) {
  Fail("a");
  Fail("b");
  RunFor(8);
  Deliver("a", 5000);
  Deliver("b", 500);
  EXPECT_EQ(RunFor(60), "b1");
}

TEST_F(StallCheckTest, ThreeNextHopsWidenTheFindingUnlessAnotherWorks) {
  for (const char* hop : {"a", "b", "c"}) Fail(hop);
  Deliver("other", 5000);
  EXPECT_EQ(RunFor(15), "a1b1c1");
  for (const char* hop : {"d", "e", "f"}) Fail(hop);
  EXPECT_EQ(RunFor(15), "d1e1f1*1");
}

TEST_F(StallCheckTest, AfterTheDotTwoMessagesDecideWithoutAProbe) {
  Fail("a", smtp::Phase::kFinalDot, "1");
  Fail("a", smtp::Phase::kFinalDot, "1");
  EXPECT_EQ(RunFor(60), "");
  Fail("a", smtp::Phase::kFinalDot, "2");
  EXPECT_EQ(RunFor(1), "a1");
  EXPECT_EQ(probes_, 0U);
}

TEST_F(StallCheckTest, ExaminesALimitedNumberAtATime) {
  for (int i = 0; i < 100; ++i) Fail(std::to_string(i));
  RunFor(1);
  EXPECT_EQ(probes_, 2 * StallCheck::kRoundsMax);
}

}  // namespace
}  // namespace holdfast::node
