#include <gtest/gtest.h>

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "proto/queue_rows.pb.h"
#include "queue/schedule/scheduler.h"
#include "queue/state/subqueue_rows.h"
#include "queue/testing/test_queue.h"
#include "queue/testing/test_route_lookup.h"

namespace holdfast::queue {
namespace {

constexpr double kTickSeconds = 0.05;
constexpr char kCampaign[] = "Z000000000000001";

// Messages have ids in the order in which they are queued. Grants are counted by stream.
class PriorityBench {
 public:
  using Counts = std::map<std::string, int>;

  explicit PriorityBench(const SchedulerOptions& options = {}, bool check = false)
      : queue(check), permits({}, nullptr), scheduler(options, routes, permits, 1) {
    command::Command raise;
    raise.mutable_raise_state_version()->set_version(3);
    EXPECT_TRUE(queue.Apply(raise).verdict.ok());
    scheduler.OnLeader(testing::AtSecond(0));
  }

  void Queue(int count, const Subqueue& subqueue, const std::string& destination = "one.test") {
    for (int i = 0; i < count; ++i) {
      streams_.push_back(subqueue.stream + subqueue.mailing);
      command::Command command = testing::MakeEnqueue(
          {.id = static_cast<uint32_t>(streams_.size()), .to = {"r@" + destination}, .at = now});
      command::Envelope& envelope = *command.mutable_enqueue()->mutable_envelope();
      envelope.set_stream(subqueue.stream);
      envelope.set_bulk(subqueue.bulk);
      envelope.set_mailing(subqueue.mailing);
      envelope.set_campaign(subqueue.mailing);
      Apply(command, 1);
    }
  }

  void Change(command::ChangeMailing::Verb verb) {
    command::Command command;
    command.mutable_mailing()->set_id(kCampaign);
    command.mutable_mailing()->set_stamped_us(absl::ToUnixMicros(testing::AtSecond(now)));
    command.mutable_mailing()->mutable_change()->set_verb(verb);
    Apply(command, 0);
  }

  // Delivers what the last tick granted, and returns what this one grants.
  Counts Tick() {
    now += kTickSeconds;
    permits.Advance(absl::Seconds(now));
    for (const Grant& grant : std::exchange(running, {})) {
      Apply(testing::MakeOutcome({.id = IdOf(grant), .attempt = grant.attempt_id, .at = now}), 0);
      scheduler.OnAttemptEnded({grant.key, grant.attempt_id, AttemptEnded::Kind::kAnswered, ""});
    }
    running = scheduler.Tick(testing::AtSecond(now), queue.tables());
    Counts counts;
    for (const Grant& grant : running) ++counts[streams_.at(IdOf(grant) - 1)];
    return counts;
  }

  Counts Run(int ticks) {
    Counts all;
    for (int i = 0; i < ticks; ++i) {
      for (const auto& [stream, count] : Tick()) all[stream] += count;
    }
    return all;
  }

  // As another node would begin.
  void ChangeLeader() {
    scheduler.OnFollower();
    scheduler.OnLeader(testing::AtSecond(now));
    queue.tables().ResetCounts();
  }

  testing::TestQueue queue;
  testing::TestRouteLookup routes;
  AttemptPermits permits;
  Scheduler scheduler;
  std::vector<Grant> running;
  double now = 0;

 private:
  static uint32_t IdOf(const Grant& grant) {
    return static_cast<uint32_t>(absl::ToUnixMillis(grant.key.queue_id.time()));
  }
  void Apply(const command::Command& command, uint32_t bodies) {
    const ApplyResult result = queue.Apply(command, bodies);
    EXPECT_TRUE(result.verdict.ok()) << result.verdict;
    scheduler.OnEvents(result.events, testing::AtSecond(now));
  }

  std::vector<std::string> streams_;
};

Subqueue News(const std::string& mailing = "") { return {true, "news", mailing}; }
Subqueue Resets() { return {false, "resets"}; }

TEST(PriorityTest, AllSubqueuesAreDeliveredAndLeaveNoRows) {
  PriorityBench bench({}, /*check=*/true);
  bench.routes.limits.concurrency_max = 3;
  for (const Subqueue& subqueue : {News(), Resets(), Subqueue()}) {
    bench.Queue(5, subqueue);
    bench.Queue(2, subqueue, "two.test");
    bench.Tick();
  }
  EXPECT_GT(*ReadStreamRecipients(bench.queue.tables(), "resets"), 0u);
  bench.Run(20);
  EXPECT_EQ(bench.scheduler.counts().grants, 21u);
  const KeyRange range = PrefixRange(FamilyPrefix(KeyFamily::kSubqueue));
  const auto visit = [](std::string_view, std::string_view) { return true; };
  EXPECT_EQ(bench.queue.tables().Scan(range.from, range.to, 10, visit).rows, 0u);
}

// A tick reads a bounded part of the bulk mail, to find its other senders.
TEST(PriorityTest, ANewLeaderFindsOtherMailBeforeItHasReadTheBulkMail) {
  PriorityBench bench;
  bench.routes.limits.concurrency_max = 2;
  bench.Queue(3000, News());
  bench.Queue(1, Resets());
  bench.Queue(1, {});
  bench.ChangeLeader();
  EXPECT_EQ(bench.Tick(), (PriorityBench::Counts{{"", 1}, {"resets", 1}}));
  EXPECT_LT(bench.queue.tables().counts().rows_scanned, 1250u);
}

TEST(PriorityTest, BulkMailKeepsATenthOfTheGrants) {
  for (const uint32_t connections : {1, 20}) {
    PriorityBench bench;
    bench.routes.limits.concurrency_max = connections;
    bench.Queue(600, News());
    bench.Queue(600, {});
    PriorityBench::Counts counts = bench.Run(static_cast<int>(500 / connections));
    const int all = counts["news"] + counts[""];
    EXPECT_GE(all, 400) << connections;
    EXPECT_NEAR(counts["news"], all / 10.0, 4) << connections;
  }
}

TEST(PriorityTest, BulkMailLeavesAPartOfTheBurst) {
  PriorityBench bench;
  bench.routes.limits.rate_messages = 100;
  bench.routes.limits.rate_period = absl::Seconds(10);
  bench.Queue(400, News());
  EXPECT_NEAR(bench.Run(400)["news"], 4 + 186, 2);
  bench.Queue(2, Resets());
  EXPECT_EQ(bench.Tick()["resets"], 2);
  const PermitDemand demand = bench.permits.DemandOf(LimitKey::Destination("one.test"));
  EXPECT_EQ(demand.wanted.messages, 100);
  EXPECT_NEAR(demand.bulk.messages, 100 - 2 * 1.5, 1);
}

TEST(PriorityTest, TheRateOfAStreamCoversAllItsDestinationsAndNoOtherMail) {
  PriorityBench bench;
  bench.routes.limited_stream = "resets";
  bench.routes.stream_limits.rate_messages = 10;
  bench.routes.stream_limits.rate_period = absl::Seconds(10);
  bench.Queue(30, Resets());
  bench.Queue(30, Resets(), "two.test");
  bench.Queue(30, {});
  PriorityBench::Counts counts = bench.Run(190);
  EXPECT_EQ(counts["resets"], 9);
  EXPECT_EQ(counts[""], 30);
  bench.Tick();
  EXPECT_EQ(ReadDestination(bench.queue.tables(), "two.test")->ready_units(), 26u);
}

TEST(PriorityTest, APausedMailingIsNotReadAndBlocksNothing) {
  PriorityBench bench;
  bench.Tick();
  for (int i = 0; i < 500; ++i) bench.Queue(2, News(kCampaign), "d" + std::to_string(i) + ".test");
  bench.Queue(3, News(), "d1.test");
  bench.Change(command::ChangeMailing::PAUSE);
  EXPECT_EQ(bench.Run(5), (PriorityBench::Counts{{"news", 3}}));
  bench.ChangeLeader();
  EXPECT_TRUE(bench.Run(20).empty());
  EXPECT_LT(bench.queue.tables().counts().rows_scanned, 20u);
  bench.Change(command::ChangeMailing::RESUME);
  EXPECT_FALSE(bench.Run(6).empty());
  bench.Change(command::ChangeMailing::PAUSE);
  EXPECT_TRUE(bench.Run(5).empty());
  bench.Change(command::ChangeMailing::RESUME);
  bench.Run(30);
  EXPECT_EQ(bench.scheduler.counts().grants, 1003u);
}

TEST(PriorityTest, SubqueuesBeyondTheBoundTakeTurns) {
  PriorityBench bench({.subqueues_active_max = 2, .subqueue_turn = absl::Seconds(1)});
  bench.routes.limits.concurrency_max = 1;
  for (const char* stream : {"a", "b", "c", "d", "e"}) bench.Queue(100, {true, stream});
  EXPECT_EQ(bench.Run(80).size(), 5u);
  EXPECT_LE(bench.scheduler.counts().subqueues, 2u);
}

TEST(PriorityTest, BulkMailWaitsWhilePausedBarredOrWithoutRoom) {
  PriorityBench bench;
  bench.Queue(100, News());
  bench.Queue(1, Resets());
  bench.scheduler.SetBulkPaused(true);
  EXPECT_EQ(bench.Run(3), (PriorityBench::Counts{{"resets", 1}}));
  bench.scheduler.SetBulkPaused(false);
  bench.permits.Bar("news", absl::Seconds(2), "no address");
  EXPECT_TRUE(bench.Run(30).empty());
  bench.scheduler.SetBulkRoom(0);
  bench.Run(15);
  EXPECT_EQ(bench.Tick()["news"], 5);
}

TEST(PriorityTest, ManyDestinationsBehindAFullNextHopCostLittleAndAllGetTheirTurn) {
  PriorityBench bench({.destinations_active_max = 100});
  bench.routes.next_hop_of = [](std::string_view destination) -> std::optional<NextHopLimits> {
    if (destination == "one.test") return std::nullopt;
    DestinationLimits limits;
    limits.concurrency_max = 10;
    return NextHopLimits{LimitKey::NextHop("smart.test"), "smart.test", limits};
  };
  for (int i = 0; i < 3000; ++i) bench.Queue(1, {}, "d" + std::to_string(i) + ".test");
  const auto stall = [&bench](int ticks) {
    for (int i = 0; i < ticks; ++i) {
      const std::vector<Grant> before = std::exchange(bench.running, {});
      bench.Tick();
      bench.running.insert(bench.running.end(), before.begin(), before.end());
    }
  };
  stall(60);
  bench.queue.tables().ResetCounts();
  stall(200);
  EXPECT_LT(bench.queue.tables().counts().rows_scanned, 100u);
  bench.Queue(1, {});
  stall(2);
  EXPECT_EQ(bench.running.size(), 11u);
  bench.Run(330);
  EXPECT_EQ(bench.scheduler.counts().grants, 3001u);
}

}  // namespace
}  // namespace holdfast::queue
