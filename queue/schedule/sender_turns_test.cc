// Tests that senders take turns at a destination, and that a throttled one hides no other mail.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/random.h"
#include "base/text.h"
#include "queue/schedule/scheduler_fixture.h"
#include "queue/state/sender_domain.h"

namespace holdfast::queue {
namespace {

// The parameter is the state version: list rows name their sender domain only from version 7 on.
class SenderTurnsTest : public ::testing::TestWithParam<uint32_t> {
 protected:
  SenderTurnsTest() {
    command::Command raise;
    raise.mutable_raise_state_version()->set_version(GetParam());
    queue_.Apply(raise);
    route_lookup_.receiver = std::make_shared<const ReceiverRoute>(
        ReceiverRoute{receiver_, "", LimitKey::Receiver(receiver_.id, "")});
    Lead();
  }

  // As after a failover: the new leader has seen no events.
  void Lead(const SchedulerOptions& options = {}) {
    scheduler_ = std::make_unique<Scheduler>(options, route_lookup_, permits_, 1);
    scheduler_->OnLeader(AtSecond(now_));
  }
  void Queue(const std::string& sender, uint32_t count, const std::string& domain = "big.test",
             double due_in = 0) {
    for (uint32_t i = 0; i < count; ++i) {
      const MessageSpec spec{
          .id = ++last_id_, .sender = "a@" + sender, .to = {"r@" + domain}, .at = now_ + due_in};
      sender_of_[testing::TestId(spec.id)] = sender;
      scheduler_->OnEvents(queue_.Enqueue(spec).events, AtSecond(now_));
    }
  }
  // The receiver refuses this sender's mail to three domains, and for minutes to come.
  void Throttle(const std::string& sender) {
    ReceiverLimits& limits = permits_.receivers();
    const Deferral refusal{.stage = Deferral::Stage::kMail,
                           .words = Deferral::Words::kLimit,
                           .limit = Deferral::Limit::kRate,
                           .signature = 1,
                           .text = "too fast"};
    for (int i = 0; i < 12; ++i) {
      permits_.Advance(absl::Seconds(now_ += 30));
      const Scope mail{sender, format("refused{}.test", i)};
      limits.End(limits.Begin(receiver_, "", {}, mail), {.deferral = refusal});
    }
    limits.End(limits.Begin(receiver_, "", {}, {"other.test", "big.test"}), {.delivered = true});
  }
  // Delivers what is granted, every 50 ms. Returns the senders in order.
  std::vector<std::string> Run(double seconds) {
    std::vector<std::string> senders;
    for (const double end = now_ + seconds; now_ < end; now_ += 0.05) {
      permits_.Advance(absl::Seconds(now_));
      for (const Grant& grant : scheduler_->Tick(AtSecond(now_), queue_.tables())) {
        senders.push_back(sender_of_.at(grant.key.queue_id));
        AttemptSpec spec;
        spec.id = static_cast<uint32_t>(absl::ToUnixMillis(grant.key.queue_id.time()));
        spec.attempt = grant.attempt_id;
        spec.at = now_;
        scheduler_->OnEvents(queue_.Outcome(spec).events, AtSecond(now_));
        scheduler_->OnAttemptEnded(
            {grant.key, grant.attempt_id, AttemptEnded::Kind::kAnswered, ""});
      }
    }
    return senders;
  }

  const Receiver receiver_{.id = "mx", .name = "mx"};
  testing::TestRouteLookup route_lookup_;
  TestQueue queue_{false};
  AttemptPermits permits_{{}, nullptr};
  std::unique_ptr<Scheduler> scheduler_;
  double now_ = 0;
  uint32_t last_id_ = 0;
  std::map<QueueId, std::string> sender_of_;
};

TEST_P(SenderTurnsTest, ABacklogDelaysAnotherSenderByOneTurn) {
  Queue("first.test", 600);
  Queue("second.test", 300);
  const std::vector<std::string> order = Run(10);
  ASSERT_EQ(order.size(), 900u);
  EXPECT_NEAR(std::count(order.begin(), order.begin() + 500, "second.test"), 250, 5);
}

TEST_P(SenderTurnsTest, ABacklogForManyDomainsOfOneHostDelaysAnotherSenderByOneTurn) {
  route_lookup_.next_hop_of = [](std::string_view) {
    return NextHopLimits{
        kHost, "smart.test", {.concurrency_max = 1, .backoff = {}, .expiry = {}, .paused = {}}};
  };
  for (int i = 0; i < 200; ++i) Queue("first.test", 2, format("d{}.test", i));
  Run(0.5);
  Queue("second.test", 5, "d150.test");
  Queue("third.test", 5);
  const std::vector<std::string> order = Run(1.5);
  EXPECT_EQ(std::ranges::count(order, "second.test"), 5);
  EXPECT_EQ(std::ranges::count(order, "third.test"), 5);
  EXPECT_GE(std::ranges::count(order, "first.test"), 5);
}

TEST_P(SenderTurnsTest, ANewLeaderFindsMailBehindAThrottledBacklogAndReadsThatOnce) {
  Throttle("first.test");
  Queue("first.test", 5000);
  Queue("second.test", 3);
  Lead();
  EXPECT_EQ(Run(1), std::vector<std::string>(3, "second.test"));
  EXPECT_LE(scheduler_->counts().window_units, 200u);
  queue_.tables().ResetCounts();
  Queue("second.test", 1);
  EXPECT_EQ(Run(20).size(), 1u);
  EXPECT_LT(queue_.tables().counts().rows_scanned, 1000u);
}

TEST_P(SenderTurnsTest, MailOfANodeWhoseClockIsAheadLeavesWhenItIsDue) {
  Throttle("first.test");
  Queue("first.test", 50);
  EXPECT_TRUE(Run(0.5).empty());
  Queue("second.test", 1, "big.test", /*due_in=*/0.2);
  Queue("third.test", 1, "big.test", /*due_in=*/1.2);
  EXPECT_EQ(Run(1), std::vector<std::string>{"second.test"});
  EXPECT_EQ(Run(1), std::vector<std::string>{"third.test"});
}

TEST_P(SenderTurnsTest, AThrottledSenderDoesNotKeepTheRingFull) {
  Lead({.destinations_active_max = 10});
  Throttle("first.test");
  for (int i = 0; i < 300; ++i) Queue("first.test", 1, format("d{}.test", i));
  EXPECT_TRUE(Run(1).empty());
  Queue("second.test", 1);
  EXPECT_EQ(Run(2).size(), 1u);
}

TEST_P(SenderTurnsTest, AllMailOfDrawnSendersLeavesOnceWithinTheBounds) {
  for (uint64_t seed = 1; seed <= 10; ++seed) {
    Random random(seed);
    const SchedulerOptions options{.window_units_per_destination_max = random.Between(1, 50),
                                   .idle_lanes_max = random.Between(1, 50)};
    Lead(options);
    const uint32_t before = last_id_;
    size_t sent = 0;
    for (int step = 0; step < 100; ++step) {
      Queue(format("s{}.test", random.Below(random.Between(1, 200))), random.OneIn(10) ? 30 : 1);
      if (random.OneIn(30)) Lead(options);
      if (random.OneIn(10)) sent += Run(0.05).size();
      ASSERT_LE(scheduler_->counts().window_units, options.window_units_per_destination_max);
    }
    EXPECT_EQ(sent + Run(60).size(), last_id_ - before) << "seed " << seed;
    EXPECT_EQ(scheduler_->counts().lanes, 0u);
  }
}

TEST_P(SenderTurnsTest, ANewLeaderPassesAMillionThrottledUnitsWithinTenSeconds) {
  if (GetParam() < kSenderDomainStateVersion) GTEST_SKIP() << "each message would be read";
  Throttle("first.test");
  Queue("first.test", 1);
  const std::string value = EncodeListValue(INT64_MAX, "first.test");
  const int64_t due_us = absl::ToUnixMicros(AtSecond(now_));
  for (uint32_t i = 0; i < 1'000'000; ++i) {
    const UnitKey unit{QueueId::FromParts(i, 2, i), 0};
    queue_.tables().Put(
        EncodeListKey({UnitList::kReady, kDefaultPool, "big.test", kDefaultClass, due_us, unit}),
        value);
  }
  now_ += 1;
  Queue("second.test", 1);
  Lead();
  EXPECT_EQ(Run(10).size(), 1u);
  EXPECT_LE(scheduler_->counts().window_units, 200u);
}

INSTANTIATE_TEST_SUITE_P(Versions, SenderTurnsTest,
                         ::testing::Values(6, kSenderDomainStateVersion));

TEST(SenderDomainTest, IsThatOfTheFromFieldOrElseOfTheReversePath) {
  command::Envelope envelope;
  EXPECT_EQ(SenderDomainOf(envelope), "<>");
  envelope.set_sender("\"a@b\"@Returns.Test");
  envelope.set_from_address("undisclosed");
  EXPECT_EQ(SenderDomainOf(envelope), "returns.test");
  envelope.set_from_address("news@Shop.TEST");
  EXPECT_EQ(SenderDomainOf(envelope), "shop.test");
}

}  // namespace
}  // namespace holdfast::queue
