// The rows that a scheduler reads while a deep queue drains through one next hop.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <string>

#include "queue/schedule/scheduler_fixture.h"

namespace holdfast::queue {
namespace {

class BacklogTest : public ::testing::Test {
 protected:
  static constexpr double kTickSeconds = 0.05;

  BacklogTest() {
    bench_.next_hop_of = [](std::string_view destination) {
      DestinationLimits limits;
      limits.concurrency_max = 10;
      const bool other = destination == "other.test";
      return NextHopLimits{other ? LimitKey::NextHop("x.test") : kHost, "", limits};
    };
  }

  // As after a failover, the mail is in the tables only.
  void Fill(uint32_t destinations, uint32_t each) {
    for (uint32_t i = 0; i < destinations; ++i) {
      bench_.Queue(1 + i * each, each, "d" + std::to_string(i) + ".test");
    }
    bench_.scheduler().OnLeader(AtSecond(now_));
  }
  void Step() {
    now_ += kTickSeconds;
    const uint64_t before = bench_.queue().tables().counts().rows_scanned;
    const std::vector<Grant> grants = bench_.Tick(now_);
    rows_ += bench_.queue().tables().counts().rows_scanned - before;
    for (const Grant& grant : grants) {
      most_served_ = std::max(most_served_, ++served_[grant.destination]);
      ++delivered_;
      bench_.Deliver(grant, now_);
    }
  }
  // Every tick uses all ten connections.
  void ExpectCheapDrain(uint32_t destinations, uint32_t each) {
    Fill(destinations, each);
    const uint64_t messages = uint64_t{destinations} * each;
    for (uint64_t tick = 0; tick < messages / 10 + 2; ++tick) Step();
    EXPECT_EQ(delivered_, messages);
    EXPECT_LT(rows_, 6 * messages);
  }

  Bench bench_{{.destinations_active_max = 100, .window_units_max = 1000}};
  double now_ = 100;
  uint64_t rows_ = 0;
  uint64_t delivered_ = 0;
  std::map<std::string, int> served_;
  int most_served_ = 0;
};

TEST_F(BacklogTest, AWindowIsNotReadAgainAfterEachAttempt) { ExpectCheapDrain(4, 90); }

TEST_F(BacklogTest, ActiveDestinationsAreNotSweptAtEachTick) { ExpectCheapDrain(90, 15); }

TEST_F(BacklogTest, WaitingDestinationsEnterTheRingWithoutAFullSweep) { ExpectCheapDrain(1200, 1); }

TEST_F(BacklogTest, DestinationsStillTakeTurns) {
  Fill(90, 15);
  while (now_ < 106) {
    Step();
    ASSERT_LE(most_served_, static_cast<int>(delivered_ / 90 + 2));
  }
}

TEST_F(BacklogTest, MailForAnotherNextHopDoesNotWait) {
  Fill(300, 3);
  for (int tick = 0; tick < 5; ++tick) Step();
  bench_.Queue(5000, 1, "other.test", now_);
  Step();
  EXPECT_EQ(served_["other.test"], 1);
}

TEST_F(BacklogTest, ARetryThatEndsNoBackoffCausesNoSweep) {
  Fill(90, 2);
  Step();
  Step();
  const uint64_t before = rows_;
  bench_.scheduler().OnEvents({{AttemptsAsked{{}, "d0.test"}}}, AtSecond(now_));
  Step();
  EXPECT_LT(rows_ - before, 50u);
}

}  // namespace
}  // namespace holdfast::queue
