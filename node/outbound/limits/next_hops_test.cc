#include "node/outbound/limits/next_hops.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "node/config/config_reader.h"
#include "node/outbound/limits/destination_limits.h"

namespace holdfast::node {
namespace {

PolicySnapshot Policy(const std::string& text) {
  ConfigResult<PolicySettings> result = ReadPolicy(text);
  EXPECT_TRUE(result.ok()) << result.ProblemText("policy");
  return PolicySnapshot(1, result.settings);
}

std::string KeyText(const std::optional<queue::NextHopLimits>& place) {
  return place ? place->key.text() : "none";
}

TEST(ReceiverNamesTest, OnlyEqualAndStableSetsOfAddressesShareALimit) {
  const PolicySnapshot policy = Policy("next_hops { host: '.many.test' }");
  ReceiverNames names;
  const auto id = [&](std::vector<std::string> hosts, std::initializer_list<uint8_t> numbers) {
    FoundHosts found{std::move(hosts), {}};
    for (const uint8_t one : numbers)
      found.addresses.push_back(smtp::IpAddress::V4({192, 0, 2, one}));
    return names.IdOf(policy, found);
  };
  const std::string shared = id({"a.test"}, {1, 2});
  EXPECT_EQ(id({"b.test", "c.test"}, {1, 2}), shared);
  EXPECT_NE(id({"a.test", "own.test"}, {1, 2, 3}), shared);
  const std::string rotating = id({"b.test", "c.test"}, {4});
  EXPECT_NE(rotating, shared);
  EXPECT_EQ(id({"b.test", "c.test"}, {1, 2}), rotating);
  EXPECT_EQ(id({"aspmx.l.google.com", "aspmx2.googlemail.com"}, {5}), ".google.com");
  EXPECT_NE(id({"aspmx.l.google.com", "own.test"}, {3, 5}), ".google.com");
  EXPECT_EQ(id({"x.many.test"}, {6}), ".many.test");
}

TEST(NextHopsTest, OnlyTheDefaultCeilingAtMxHostsCountsForEachAddress) {
  const auto ceilings = [](const std::string& text, uint32_t addresses) {
    const PolicySnapshot policy = Policy(text);
    NextHops hops;
    hops.SetSourceAddresses(addresses);
    const auto place = hops.Learn(policy, "a.test", {"mx.a.test", "192.0.2.1"});
    return std::pair(hops.LimitsFor(policy, "a.test").concurrency_max,
                     place->limits.concurrency_max);
  };
  EXPECT_EQ(ceilings("", 3), std::pair(60u, 60u));
  EXPECT_EQ(ceilings("", 0), std::pair(20u, 20u));
  EXPECT_EQ(ceilings("limits { connections_per_destination_max: 20 }", 3), std::pair(20u, 20u));
  EXPECT_EQ(ceilings("next_hops { host: '.a.test' connections_max: 5 }", 3), std::pair(60u, 5u));
  EXPECT_EQ(ceilings("routes { destination: '*' next_hop: '[smart.test]' }", 3),
            std::pair(20u, 20u));
}

TEST(NextHopsTest, AHostInARouteIsKnownAtOnce) {
  const PolicySnapshot policy = Policy(R"(
routes { destination: "*" next_hop: "[smtp.provider.test]" port: 587 }
routes { destination: "near.test" next_hop: "[192.0.2.7]" }
routes { destination: "six.test" next_hop: "[2001:db8::7]:26" }
)");
  const NextHops hops;
  const auto place = hops.For(policy, "a.test");
  ASSERT_TRUE(place);
  EXPECT_EQ(place->key, queue::LimitKey::NextHop("smtp.provider.test:587"));
  EXPECT_EQ(place->host, "smtp.provider.test:587");
  EXPECT_EQ(place->limits.concurrency_max, 20u);
  EXPECT_EQ(KeyText(hops.For(policy, "b.test")), place->key.text());
  EXPECT_EQ(KeyText(hops.For(policy, "near.test")), "192.0.2.7/next-hop");
  EXPECT_EQ(KeyText(hops.For(policy, "six.test")), "[2001:db8::7]:26/next-hop");
}

TEST(NextHopsTest, ARampLowersTheLimitOfOneServer) {
  const PolicySnapshot policy = Policy(R"(
routes { destination: "a.test" next_hop: "[192.0.2.7]:26" }
routes { destination: "b.test" next_hop: "[192.0.2.7]" }
)");
  NextHops hops;
  hops.SetRamps({{"192.0.2.7:26", 2}});
  hops.SetRamps({{"192.0.2.7:26", 2}});
  EXPECT_EQ(hops.ramp_changes(), 1u);
  EXPECT_EQ(hops.For(policy, "a.test")->limits.concurrency_max, 2u);
  EXPECT_EQ(hops.For(policy, "b.test")->limits.concurrency_max, 20u);
  hops.SetRamps({{"192.0.2.7:26", 32}});
  EXPECT_EQ(hops.For(policy, "a.test")->limits.concurrency_max, 20u);
}

TEST(NextHopsTest, WhatMxRecordsSaidIsRememberedForAWhile) {
  const PolicySnapshot policy = Policy("");
  NextHops hops;
  EXPECT_FALSE(hops.For(policy, "a.test"));
  EXPECT_EQ(KeyText(hops.Learn(policy, "a.test", {"mx1.big.test", "192.0.2.1", 25})),
            "mx1.big.test/next-hop");
  hops.Learn(policy, "b.test", {"mx1.big.test", "192.0.2.1", 25});
  EXPECT_EQ(hops.For(policy, "a.test")->key, hops.For(policy, "b.test")->key);
  hops.Advance(absl::Minutes(6));
  hops.Learn(policy, "c.test", {"mx1.big.test", "192.0.2.1", 25});
  EXPECT_TRUE(hops.For(policy, "a.test"));
  hops.Advance(absl::Minutes(12));
  hops.Learn(policy, "c.test", {"mx1.big.test", "192.0.2.1", 25});
  EXPECT_FALSE(hops.For(policy, "a.test"));
}

TEST(NextHopsTest, AHostIsTheOnlyOneOrOneOfSeveral) {
  const PolicySnapshot policy =
      Policy("routes { destination: 'routed.test' next_hop: 'provider.test' }");
  NextHops hops;
  EXPECT_FALSE(
      hops.Learn(policy, "a.test", {"mx.test", "192.0.2.1", 25})->limits.backoff.has_others);
  const NextHopSite with_backup{"mx.test", "192.0.2.1", 25, true};
  EXPECT_TRUE(hops.Learn(policy, "b.test", with_backup)->limits.backoff.has_others);
  EXPECT_TRUE(hops.For(policy, "b.test")->limits.backoff.has_others);
  // All destinations on that route have the same hosts.
  EXPECT_FALSE(hops.Learn(policy, "routed.test", with_backup)->limits.backoff.has_others);
}

TEST(NextHopsTest, AllWhoUseOneSmarthostsDomainKnowItsHostsTogether) {
  const PolicySnapshot policy = Policy("routes { destination: '*' next_hop: 'provider.test' }");
  NextHops hops;
  hops.Learn(policy, "a.test", {"mx.provider.test", "192.0.2.1", 25});
  EXPECT_EQ(KeyText(hops.For(policy, "other.test")), "mx.provider.test/next-hop");
}

TEST(NextHopsTest, RememberedSitesAreBounded) {
  const PolicySnapshot policy = Policy("");
  NextHops hops({.sites_max = 10});
  for (int i = 0; i < 100; ++i) {
    hops.Learn(policy, "d" + std::to_string(i) + ".test", {"mx.test", "", 25});
    EXPECT_LE(hops.sites(), 10u);
  }
  EXPECT_TRUE(hops.For(policy, "d99.test"));
}

TEST(NextHopsTest, TheNearestRuleCounts) {
  const PolicySnapshot policy = Policy(R"(
next_hops { host: "mx1.big.test" connections_max: 3 }
next_hops { host: ".big.test" connections_max: 50 message_rate: "600/1m" }
next_hops { host: "192.0.2.9" connections_max: 2 }
)");
  NextHops hops;
  EXPECT_EQ(hops.Learn(policy, "a.test", {"mx1.big.test", "192.0.2.1", 25})->limits.concurrency_max,
            3u);
  // All hosts below that domain share one limit.
  const auto all = hops.Learn(policy, "b.test", {"mx2.big.test", "192.0.2.2", 25});
  EXPECT_EQ(KeyText(all), ".big.test/next-hop");
  EXPECT_EQ(all->host, "mx2.big.test");
  EXPECT_EQ(all->limits.rate_messages, 600u);
  EXPECT_EQ(KeyText(hops.Learn(policy, "c.test", {"mx.c.test", "192.0.2.9", 25})),
            "192.0.2.9/next-hop");
  // A coordinator derives the same limits from the key alone.
  EXPECT_EQ(LimitsOf(policy, all->key).concurrency_max, 50u);
  EXPECT_EQ(LimitsOf(policy, queue::LimitKey::NextHop("mx1.big.test:26")).concurrency_max, 3u);
  EXPECT_EQ(LimitsOf(policy, queue::LimitKey::NextHop("x.test")).concurrency_max, 20u);
}

// Policies without next-hop rules keep their meaning.
TEST(NextHopsTest, ADestinationsOwnRuleMayGoBeyondALimitThatNobodySet) {
  const std::string rule = "destinations { destination: 'big.test' connections_max: 100 }\n";
  NextHops hops;
  EXPECT_FALSE(hops.Learn(Policy(rule), "big.test", {"mx.big.test", "", 25}));
  EXPECT_TRUE(hops.Learn(Policy(rule), "small.test", {"mx.big.test", "", 25}));
  const PolicySnapshot set = Policy(rule + "limits { connections_per_next_hop_max: 20 }");
  EXPECT_EQ(hops.Learn(set, "big.test", {"mx.big.test", "", 25})->limits.concurrency_max, 20u);
  const PolicySnapshot all = Policy("destinations { destination: '*' connections_max: 50 }");
  EXPECT_EQ(hops.Learn(all, "big.test", {"mx.big.test", "", 25})->limits.concurrency_max, 50u);
}

TEST(DestinationLimitsTest, RestsKeepToTheWaitsOfRetries) {
  const PolicySnapshot policy = Policy("retry { waits: '1s' waits: '7s' waits: '2s' }");
  const queue::DestinationLimits limits = LimitsOf(policy, "a.test");
  EXPECT_EQ(limits.backoff.first, absl::Seconds(1));
  EXPECT_EQ(limits.backoff.longest, absl::Seconds(7));
}

}  // namespace
}  // namespace holdfast::node
