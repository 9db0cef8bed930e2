// Tests destinations that an operator has paused.
#include <gtest/gtest.h>

#include <memory>
#include <vector>

#include "queue/schedule/paused_times.h"
#include "queue/schedule/scheduler.h"
#include "queue/testing/test_queue.h"
#include "queue/testing/test_route_lookup.h"

namespace holdfast::queue {
namespace {

using testing::AtSecond;
using testing::MessageSpec;
using testing::TestQueue;

class SchedulerPauseTest : public ::testing::Test {
 protected:
  SchedulerPauseTest()
      : permits_({.health = {.concurrency_initial = 5}}, nullptr),
        scheduler_({}, route_lookup_, permits_, 1) {
    scheduler_.OnLeader(AtSecond(0));
    limits_.concurrency_max = 3;
  }

  void Queue(uint32_t first_id, double at) {
    for (uint32_t id = first_id; id < first_id + 5; ++id) {
      MessageSpec spec{.id = id, .to = {"r@one.test"}, .at = at};
      spec.expires = 432'000;
      scheduler_.OnEvents(queue_.Enqueue(spec).events, AtSecond(at));
    }
  }
  std::vector<Grant> Tick(double at) {
    permits_.Advance(absl::Seconds(at));
    return scheduler_.Tick(AtSecond(at), queue_.tables());
  }
  void Pause(double from, double until) {
    limits_.paused = std::make_shared<const PausedTimes>(
        std::vector<PausedSpan>{{AtSecond(from), AtSecond(until)}});
    scheduler_.OnPauses();
  }

  testing::TestRouteLookup route_lookup_;
  DestinationLimits& limits_ = route_lookup_.limits;
  TestQueue queue_{false};
  AttemptPermits permits_;
  Scheduler scheduler_;
};

// The pause holds both queued and newly arriving mail. Afterwards the usual limits apply.
TEST_F(SchedulerPauseTest, NothingBeginsBeforeTheEnd) {
  Queue(1, 0);
  const std::vector<Grant> before = Tick(0);
  EXPECT_EQ(before.size(), 3u);
  Pause(1, 60);
  for (const Grant& grant : before) {
    scheduler_.OnAttemptEnded({grant.key, grant.attempt_id, AttemptEnded::Kind::kNotSent, ""});
  }
  for (double second = 1; second < 60; second += 0.5) {
    ASSERT_TRUE(Tick(second).empty()) << second;
    if (second == 30) Queue(20, 30);
  }
  EXPECT_EQ(Tick(61).size(), 3u);
}

TEST_F(SchedulerPauseTest, ItEndsWhenSomebodySaysSo) {
  Queue(1, 0);
  Pause(0, 3600);
  EXPECT_TRUE(Tick(0).empty());
  EXPECT_TRUE(Tick(10).empty());
  Pause(0, 10);
  EXPECT_EQ(Tick(10.1).size(), 3u);
}

// The destination is also in backoff, and its mail would otherwise have expired.
TEST_F(SchedulerPauseTest, NothingExpiresMeanwhile) {
  limits_.expiry = absl::Seconds(100);
  Queue(1, 0);
  for (const Grant& grant : Tick(0)) {
    const LimitKey key = LimitKey::Destination("one.test");
    permits_.Tell(key, grant.slot, {AttemptFinding::Kind::kUnreachable, "away"}, 1);
    scheduler_.OnAttemptEnded({grant.key, grant.attempt_id, AttemptEnded::Kind::kNotSent, ""});
  }
  Pause(1, 1000);
  for (double second = 1; second < 1000; second += 50) ASSERT_TRUE(Tick(second).empty()) << second;
}

TEST_F(SchedulerPauseTest, WhatWasPastItsTimeBeforeItIsGivenUp) {
  limits_.expiry = absl::Seconds(100);
  Queue(1, 0);
  Pause(200, 1000);
  size_t given_up = 0;
  for (double second = 201; second < 220; ++second) {
    for (const Grant& grant : Tick(second)) given_up += grant.failed_already.empty() ? 0 : 1;
  }
  EXPECT_EQ(given_up, 5u);
}

}  // namespace
}  // namespace holdfast::queue
