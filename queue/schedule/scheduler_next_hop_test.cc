// Destinations that share a next hop.
#include <gtest/gtest.h>

#include "queue/schedule/scheduler_fixture.h"

namespace holdfast::queue {
namespace {

// Every destination is reached through one host that takes `connections`.
void AllBehindOneHost(Bench& bench, uint32_t connections) {
  bench.next_hop_of = [&bench, connections](std::string_view) {
    DestinationLimits limits = bench.limits;
    limits.concurrency_max = connections;
    return NextHopLimits{kHost, "smart.test", limits};
  };
}

TEST(NextHopTest, ManyDestinationsShareItsConnectionsInTurns) {
  Bench bench;
  AllBehindOneHost(bench, 7);
  for (uint32_t i = 0; i < 30; ++i) bench.Queue(1 + i * 3, 3, "d" + std::to_string(i) + ".test");
  std::map<std::string, int> served;
  std::set<uint32_t> slots;
  std::vector<Grant> running;
  for (double at = 0; at < 20; ++at) {
    for (const Grant& grant : std::exchange(running, {})) bench.Deliver(grant, at);
    running = bench.Tick(at);
    EXPECT_LE(running.size(), 7u);
    for (const Grant& grant : running) {
      ASSERT_TRUE(grant.next_hop);
      EXPECT_EQ(grant.next_hop->host, "smart.test");
      slots.insert(grant.next_hop_slot);
      ++served[grant.destination];
    }
    // Nobody gets a second turn before all had one.
    if (at == 4) {
      EXPECT_EQ(served.size(), 30u);
    }
  }
  EXPECT_EQ(slots.size(), 7u);
  for (const auto& [destination, count] : served) EXPECT_EQ(count, 3) << destination;
  EXPECT_EQ(bench.permits().in_use(kHost), 0u);
}

TEST(NextHopTest, AFreeConnectionFirstServesItsOwnHostAndStarvesNoOther) {
  Bench bench;
  bench.next_hop_of = [&bench](std::string_view destination) {
    DestinationLimits limits = bench.limits;
    limits.concurrency_max = 1;
    return NextHopLimits{kHost, "", limits, "", std::hash<std::string_view>()(destination)};
  };
  for (uint32_t i = 0; i < 3; ++i) bench.Queue(1 + i * 100, 100, "d" + std::to_string(i) + ".test");
  std::map<std::string, int> served;
  std::string last;
  int connections = 0;
  for (int i = 0; i < 90; ++i) {
    const Grant grant = bench.Tick(i * 0.1).at(0);
    ++served[grant.destination];
    connections += std::exchange(last, grant.destination) == grant.destination ? 0 : 1;
    bench.Deliver(grant, i * 0.1);
  }
  EXPECT_LE(connections, 15);
  EXPECT_EQ(served.size(), 3u);
}

TEST(NextHopTest, ACrowdBehindOneHidesNobodyElse) {
  SchedulerOptions options;
  options.destinations_active_max = 10;
  options.window_units_max = 100;
  options.wake_rows_per_tick = 20;
  Bench bench(options);
  bench.next_hop_of = [&bench](std::string_view destination) {
    DestinationLimits limits = bench.limits;
    limits.concurrency_max = 1;
    const bool other = destination == "other.test";
    return NextHopLimits{LimitKey::NextHop(other ? "x.test" : "smart.test"), "", limits};
  };
  for (uint32_t i = 0; i < 100; ++i) bench.Queue(1 + i, 1, "d" + std::to_string(i) + ".test", 0);
  ASSERT_EQ(bench.Tick(0).size(), 1u);
  bench.Queue(200, 1, "other.test", 1);
  size_t granted = 0;
  for (double at = 1; at < 2; at += 0.05) granted += ByDestination(bench.Tick(at))["other.test"];
  EXPECT_EQ(granted, 1u);
}

TEST(NextHopTest, ADeadOneIsOneProbeForAllAndAllComeBackTogether) {
  Bench bench;
  AllBehindOneHost(bench, 50);
  for (uint32_t i = 0; i < 40; ++i) bench.Queue(1 + i, 1, "d" + std::to_string(i) + ".test");
  std::vector<Grant> grants = bench.Tick(0);
  ASSERT_EQ(grants.size(), 5u);
  for (const Grant& grant : grants) bench.Fail(grant, 1, 2);
  bench.Queue(100, 1, "new.test", 3);
  for (double at = 3; at < 50; ++at) ASSERT_TRUE(bench.Tick(at).empty()) << at;
  grants = bench.Tick(62);
  ASSERT_EQ(grants.size(), 1u);
  bench.Fail(grants[0], 63, 64);
  EXPECT_TRUE(bench.Tick(150).empty());
  grants = bench.Tick(184);
  ASSERT_EQ(grants.size(), 1u);
  bench.Deliver(grants[0], 184);
  std::set<std::string> back;
  for (double at = 184; at < 190; at += 0.05) {
    for (const Grant& grant : bench.Tick(at)) {
      back.insert(grant.destination);
      bench.Deliver(grant, at);
    }
  }
  EXPECT_EQ(back.size(), 40u);
}

// All have one host, and "backed.test" has a backup MX besides.
void OneHasABackup(Bench& bench) {
  bench.next_hop_of = [&bench](std::string_view destination) {
    DestinationLimits limits = bench.limits;
    limits.backoff.has_others = destination == "backed.test";
    return NextHopLimits{kHost, "mx.test", limits};
  };
}

TEST(NextHopTest, ADeadOneHoldsUpNobodyWhoHasOthers) {
  Bench bench;
  OneHasABackup(bench);
  bench.Queue(1, 5, "single.test");
  for (const Grant& grant : bench.Tick(0)) bench.Fail(grant, 1, 2);
  bench.Queue(6, 2, "backed.test", 3);
  const std::vector<Grant> grants = bench.Tick(3);
  ASSERT_EQ(ByDestination(grants), (std::map<std::string, int>{{"backed.test", 2}}));
  for (const Grant& grant : grants) bench.Deliver(grant, 4);
  // The backup took it, which says nothing of this one.
  EXPECT_TRUE(bench.Tick(5).empty());
}

TEST(NextHopTest, ADestinationWhoseHostsAreAllAwayRestsForItselfAlone) {
  Bench bench;
  OneHasABackup(bench);
  bench.Queue(1, 5, "backed.test");
  for (const Grant& grant : bench.Tick(0)) bench.Fail(grant, 1, 2);
  bench.Queue(6, 1, "backed.test", 3);
  bench.Queue(7, 1, "single.test", 3);
  EXPECT_EQ(ByDestination(bench.Tick(3)), (std::map<std::string, int>{{"single.test", 1}}));
}

TEST(NextHopTest, ADestinationWithoutDnsLeavesItsNextHopAlone) {
  Bench bench;
  AllBehindOneHost(bench, 50);
  bench.Queue(1, 5, "lost.test");
  bench.Queue(6, 5, "well.test");
  for (const Grant& grant : bench.Tick(0)) {
    if (grant.destination == "lost.test") bench.End(grant, 1, AttemptEnded::Kind::kNoRoute, "dns");
  }
  bench.Queue(11, 1, "lost.test", 2);
  bench.Queue(12, 1, "well.test", 2);
  const std::map<std::string, int> granted = ByDestination(bench.Tick(2));
  EXPECT_TRUE(granted.contains("well.test"));
  EXPECT_FALSE(granted.contains("lost.test"));
}

TEST(NextHopTest, AnAttemptThatFindsItOnTheWayNeedsAPermitThen) {
  Bench bench;
  bench.Queue(1, 3, "one.test");
  const std::vector<Grant> grants = bench.Tick(0);
  ASSERT_EQ(grants.size(), 3u);
  DestinationLimits limits;
  limits.concurrency_max = 2;
  const NextHopLimits place{kHost, "mx.test", limits};
  const auto take = [&](int i) {
    return bench.scheduler().TakeNextHop(grants[i].key, grants[i].attempt_id, place);
  };
  EXPECT_EQ(take(0), 0u);
  EXPECT_EQ(take(1), 1u);
  EXPECT_EQ(take(2), std::nullopt);
  bench.Deliver(grants[0], 1);
  EXPECT_EQ(bench.permits().in_use(kHost), 1u);
  // Its connection may still be open, and this attempt would need another one.
  EXPECT_EQ(take(2), std::nullopt);
  bench.permits().Advance(absl::Seconds(7));
  EXPECT_EQ(take(2), 0u);
}

TEST(NextHopTest, ADestinationThatIsBusyAsItIsFoundHasItsPermitsFromThenOn) {
  Bench bench;
  bench.Queue(1, 100, "one.test");
  const std::vector<Grant> grants = bench.Tick(0);
  ASSERT_EQ(grants.size(), 5u);
  EXPECT_FALSE(grants[0].next_hop);
  AllBehindOneHost(bench, 2);
  const NextHopLimits place = *bench.next_hop_of("one.test");
  for (const Grant& grant : grants) {
    const auto slot = bench.scheduler().TakeNextHop(grant.key, grant.attempt_id, place);
    EXPECT_EQ(slot.has_value(), grant.attempt_id <= 2) << grant.attempt_id;
    if (!slot) bench.End(grant, 1, AttemptEnded::Kind::kNotSent);
  }
  // Those who were sent back wait here, and are not sent out in vain.
  EXPECT_TRUE(bench.Tick(1).empty());
  bench.Deliver(grants[0], 2);
  const std::vector<Grant> next = bench.Tick(2);
  ASSERT_EQ(next.size(), 1u);
  EXPECT_TRUE(next[0].next_hop);
}

TEST(NextHopTest, ANewDestinationBehindABusyHostUsesAnOpenConnection) {
  Bench bench({}, false, {.concurrency_initial = 20});
  bench.Queue(1, 1, "new.test");
  const Grant first = bench.Tick(0).at(0);
  AllBehindOneHost(bench, 50);
  bench.Queue(2, 4, "one.test");
  bench.Queue(6, 4, "two.test");
  for (const Grant& grant : bench.Tick(0)) bench.Deliver(grant, 1);
  const NextHopLimits place = *bench.next_hop_of("new.test");
  ASSERT_FALSE(bench.scheduler().TakeNextHop(first.key, first.attempt_id, place));
  bench.End(first, 1, AttemptEnded::Kind::kNotSent);
  EXPECT_EQ(bench.scheduler().counts().active_destinations, 1u);  // It needs no sweep.
  const Grant again = bench.Tick(1).at(0);
  EXPECT_EQ(again.key, first.key);
  EXPECT_TRUE(again.next_hop && again.warm);
}

}  // namespace
}  // namespace holdfast::queue
