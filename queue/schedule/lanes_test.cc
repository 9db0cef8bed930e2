// Tests mail for one destination that takes several routes, depending on its sender.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "base/text.h"
#include "queue/schedule/scheduler.h"
#include "queue/state/keys.h"
#include "queue/testing/test_queue.h"
#include "queue/testing/test_route_lookup.h"

namespace holdfast::queue {
namespace {

using testing::AtSecond;
using testing::AttemptSpec;
using testing::MessageSpec;
using testing::TestQueue;

using Counts = std::map<std::string, size_t>;

constexpr char kBig[] = "big.test";

// By default each sender has a host and a login of that name, which takes five connections.
class LanesTest : public ::testing::Test {
 protected:
  LanesTest() : permits_({.health = {.concurrency_initial = 50}}, nullptr) {
    route_lookup_.limits.concurrency_max = 50;
    route_lookup_.route_of = [this](const std::string& sender) {
      Route route{route_lookup_.limits, NextHopLimits(), "way of " + sender};
      route.next_hop->key = LimitKey::NextHop(host_of.contains(sender) ? host_of[sender] : sender);
      route.next_hop->login = sender;
      route.next_hop->limits.concurrency_max = 5;
      route.limits.paused = paused[sender];
      return route;
    };
    Lead({});
  }

  void Lead(const SchedulerOptions& options) {
    scheduler_ = std::make_unique<Scheduler>(options, route_lookup_, permits_, 1);
    scheduler_->OnLeader(AtSecond(0));
  }
  void Queue(const std::string& sender, uint32_t count, double at = 0) {
    for (uint32_t i = 0; i < count; ++i) {
      const MessageSpec spec{
          .id = ++last_id_, .sender = sender, .to = {std::string("r@") + kBig}, .at = at};
      sender_of_[testing::TestId(spec.id)] = sender;
      scheduler_->OnEvents(queue_.Enqueue(spec).events, AtSecond(at));
    }
  }
  std::vector<Grant> Tick(double at) {
    permits_.Advance(absl::Seconds(at));
    return scheduler_->Tick(AtSecond(at), queue_.tables());
  }
  void End(const Grant& grant, AttemptEnded::Kind kind, const std::string& why = "") {
    scheduler_->OnAttemptEnded({grant.key, grant.attempt_id, kind, why});
  }
  void Deliver(const Grant& grant, double at) {
    AttemptSpec spec;
    spec.id = static_cast<uint32_t>(absl::ToUnixMillis(grant.key.queue_id.time()));
    spec.attempt = grant.attempt_id;
    spec.at = at;
    scheduler_->OnEvents(queue_.Outcome(spec).events, AtSecond(at));
    End(grant, AttemptEnded::Kind::kAnswered);
  }
  const std::string& SenderOf(const Grant& grant) { return sender_of_.at(grant.key.queue_id); }
  Counts BySender(const std::vector<Grant>& grants) {
    Counts counts;
    for (const Grant& grant : grants) ++counts[SenderOf(grant)];
    return counts;
  }
  // Delivers what is granted, every 50 ms.
  Counts Run(double from, double to) {
    Counts delivered;
    for (double at = from; at < to; at += 0.05) {
      for (const Grant& grant : Tick(at)) {
        ++delivered[SenderOf(grant)];
        Deliver(grant, at);
      }
    }
    return delivered;
  }

  testing::TestRouteLookup route_lookup_;
  std::map<std::string, std::string> host_of;
  std::map<std::string, std::shared_ptr<const PausedTimes>> paused;
  TestQueue queue_{false};
  AttemptPermits permits_;
  std::unique_ptr<Scheduler> scheduler_;
  uint32_t last_id_ = 0;
  std::map<QueueId, std::string> sender_of_;
};

class MessageReadCounter final : public TablesReader {
 public:
  explicit MessageReadCounter(const TablesReader& tables) : tables_(tables) {}

  std::optional<std::string> Get(std::string_view key) const override {
    if (key.starts_with(FamilyPrefix(KeyFamily::kMessage))) ++reads;
    return tables_.Get(key);
  }
  ScanEnd Scan(std::string_view from, std::string_view to, size_t rows_max,
               const Visitor& visitor) const override {
    return tables_.Scan(from, to, rows_max, visitor);
  }
  absl::Status status() const override { return tables_.status(); }

  mutable int reads = 0;

 private:
  const TablesReader& tables_;
};

TEST_F(LanesTest, AMessageForManyDomainsIsReadOnce) {
  MessageSpec spec{.to = {}};
  for (int i = 0; i < 40; ++i) spec.to.push_back(format("r@d{}.test", i));
  scheduler_->OnEvents(queue_.Enqueue(spec).events, AtSecond(0));
  const MessageReadCounter reader(queue_.tables());
  permits_.Advance(absl::Seconds(1));
  EXPECT_GT(scheduler_->Tick(AtSecond(1), reader).size(), 1U);
  EXPECT_EQ(reader.reads, 1);
}

TEST_F(LanesTest, AFullWayKeepsBackNobodyElse) {
  Queue("a@one.test", 220);
  Queue("b@two.test", 3);
  EXPECT_EQ(BySender(Tick(0)), (Counts{{"a@one.test", 5}, {"b@two.test", 3}}));
  EXPECT_EQ(permits_.in_use(LimitKey::NextHop("a@one.test")), 5u);
}

TEST_F(LanesTest, EachAttemptHasThePermitOfItsOwnRoute) {
  Queue("a@one.test", 1);
  const std::vector<Grant> grants = Tick(0);
  ASSERT_EQ(grants.size(), 1u);
  ASSERT_TRUE(grants[0].next_hop);
  EXPECT_EQ(grants[0].next_hop->login, "a@one.test");
  EXPECT_EQ(permits_.in_use(LimitKey::Destination(kBig)), 1u);
  End(grants[0], AttemptEnded::Kind::kAnswered);
  EXPECT_EQ(permits_.in_use(grants[0].next_hop->key), 0u);
}

// Other mail is found behind a long queue whose login is rejected, with bounded windows and at most
// one read of each row. The queue resumes at once, in order, when the login works.
TEST_F(LanesTest, ALongQueueThatIsClosedHidesNobody) {
  permits_.Bar("a@one.test", absl::Hours(1), "535 no");
  Queue("a@one.test", 5000);
  EXPECT_TRUE(Tick(0).empty());
  Queue("b@two.test", 1, 1);
  double found = 0;
  for (double at = 1; at < 3 && found == 0; at += 0.05) {
    if (!Tick(at).empty()) found = at;
    EXPECT_LE(scheduler_->counts().window_units, 200u);
  }
  EXPECT_GT(found, 0);
  for (double at = 3; at < 20; at += 0.05) ASSERT_TRUE(Tick(at).empty());
  queue_.tables().ResetCounts();
  for (double at = 20; at < 30; at += 0.05) ASSERT_TRUE(Tick(at).empty());
  EXPECT_LT(queue_.tables().counts().rows_scanned, 1000u) << "what is closed is not read for ever";
  permits_.Bar("a@one.test", absl::ZeroDuration(), "");
  const std::vector<Grant> grants = Tick(30);
  ASSERT_EQ(grants.size(), 5u);
  EXPECT_EQ(grants[0].key.queue_id, testing::TestId(1));
  EXPECT_EQ(grants[4].key.queue_id, testing::TestId(5));
}

TEST_F(LanesTest, EverythingArrivesWhateverOpensAndCloses) {
  for (int round = 0; round < 20; ++round) {
    for (const char* sender : {"a@one.test", "b@two.test", "c@three.test"}) Queue(sender, 30);
  }
  Counts delivered;
  for (int round = 0; round < 12; ++round) {
    const char* const closed = round % 3 == 0   ? "a@one.test"
                               : round % 3 == 1 ? "b@two.test"
                                                : "c@three.test";
    permits_.Bar(closed, absl::Hours(1), "535 no");
    for (const auto& [sender, count] : Run(round, round + 1)) {
      EXPECT_NE(sender, closed);
      delivered[sender] += count;
    }
    permits_.Bar(closed, absl::ZeroDuration(), "");
  }
  for (const auto& [sender, count] : Run(12, 60)) delivered[sender] += count;
  EXPECT_EQ(delivered, (Counts{{"a@one.test", 600}, {"b@two.test", 600}, {"c@three.test", 600}}));
  EXPECT_EQ(scheduler_->counts().window_units, 0u);
  EXPECT_EQ(scheduler_->counts().active_destinations, 0u);
}

// A thousand customers with a login each at one provider, which takes five connections.
TEST_F(LanesTest, AThousandCustomersTakeTurns) {
  SchedulerOptions options;
  options.idle_lanes_max = 300;
  Lead(options);
  for (int round = 0; round < 3; ++round) {
    for (int i = 0; i < 1000; ++i) {
      const std::string sender = "news@c" + std::to_string(i) + ".test";
      host_of[sender] = "smtp.provider.test";
      Queue(sender, 1);
    }
  }
  Counts delivered;
  size_t lanes = 0;
  for (double at = 0; at < 100; at += 0.05) {
    const std::vector<Grant> grants = Tick(at);
    ASSERT_LE(grants.size(), 5u);
    for (const Grant& grant : grants) {
      ++delivered[SenderOf(grant)];
      Deliver(grant, at);
    }
    lanes = std::max(lanes, scheduler_->counts().lanes);
    EXPECT_LE(scheduler_->counts().window_units, 200u);
  }
  EXPECT_EQ(delivered.size(), 1000u);
  for (const auto& [sender, count] : delivered) ASSERT_EQ(count, 3u) << sender;
  EXPECT_LE(lanes, 200u + 300u);
}

TEST_F(LanesTest, APausedWayWaitsAloneAndGoesOnWhenThePauseEnds) {
  Queue("a@one.test", 2);
  Queue("b@two.test", 2);
  paused["a@one.test"] =
      std::make_shared<const PausedTimes>(std::vector<PausedSpan>{{AtSecond(0), AtSecond(60)}});
  scheduler_->OnPauses();
  EXPECT_EQ(Run(0, 59.9), (Counts{{"b@two.test", 2}}));
  EXPECT_EQ(Run(60, 66), (Counts{{"a@one.test", 2}}));
}

// One sender's smarthost name is misspelt, which does not affect the other senders.
TEST_F(LanesTest, AWayWithoutAHostRestsAlone) {
  Queue("a@one.test", 50);
  for (const Grant& grant : Tick(0)) End(grant, AttemptEnded::Kind::kNoRoute, "no such host");
  Queue("b@two.test", 2, 1);
  EXPECT_EQ(BySender(Tick(1)), (Counts{{"b@two.test", 2}}));
  EXPECT_EQ(permits_.route_backoffs().WhyOf("way of a@one.test"), "no such host");
  const std::vector<Event> asked = {AttemptsAsked{{testing::TestId(1), 0}, kBig}};
  scheduler_->OnEvents(asked, AtSecond(2));
  EXPECT_EQ(BySender(Tick(2)), (Counts{{"a@one.test", 5}})) << "somebody wants it tried";
}

// By then the scan is far past the unit.
TEST_F(LanesTest, WhatWasNotSentIsGrantedAgain) {
  Queue("b@two.test", 1);
  permits_.Bar("a@one.test", absl::Hours(1), "535 no");
  Queue("a@one.test", 1000);
  std::vector<Grant> grants = Tick(0);
  ASSERT_EQ(grants.size(), 1u);
  for (double at = 1; at < 5; at += 0.05) EXPECT_TRUE(Tick(at).empty());
  End(grants[0], AttemptEnded::Kind::kNotSent);
  grants = Tick(5);
  ASSERT_EQ(grants.size(), 1u);
  EXPECT_EQ(SenderOf(grants[0]), "b@two.test");
}

TEST_F(LanesTest, WhatExpiresOnAClosedWayIsGivenUp) {
  route_lookup_.limits.expiry = absl::Seconds(100);
  permits_.Bar("a@one.test", absl::Hours(1), "535 no");
  Queue("a@one.test", 3);
  Queue("b@two.test", 1);
  for (const Grant& grant : Tick(0)) Deliver(grant, 0);
  size_t given_up = 0;
  for (double at = 1; at < 99; at += 0.5) EXPECT_TRUE(Tick(at).empty()) << at;
  for (double at = 101; at < 170; at += 0.5) {
    for (const Grant& grant : Tick(at)) {
      EXPECT_EQ(grant.failed_already, "535 no");
      ++given_up;
      Deliver(grant, at);
    }
  }
  EXPECT_EQ(given_up, 3u);
}

// There are more destinations than active slots, and all their mail uses a rejected login.
TEST_F(LanesTest, AClosedCrowdHidesNobody) {
  SchedulerOptions options;
  options.destinations_active_max = 10;
  options.window_units_max = 100;
  Lead(options);
  permits_.Bar("a@one.test", absl::Hours(1), "535 no");
  for (uint32_t i = 1; i <= 500; ++i) {
    const MessageSpec spec{
        .id = i, .sender = "a@one.test", .to = {"r@d" + std::to_string(i) + ".test"}};
    queue_.Enqueue(spec);
  }
  last_id_ = 500;
  for (double at = 1; at < 5; at += 0.05) ASSERT_TRUE(Tick(at).empty());
  Queue("b@two.test", 1, 5);
  EXPECT_EQ(Run(5, 35), (Counts{{"b@two.test", 1}}));
  EXPECT_LE(scheduler_->counts().active_destinations, 10u);
}

}  // namespace
}  // namespace holdfast::queue
