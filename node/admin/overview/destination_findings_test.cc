#include "node/admin/overview/destination_findings.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "base/text.h"

namespace holdfast::node {
namespace {

const absl::Time kFindingTime = absl::FromUnixSeconds(1'800'000'000);

DestinationFacts Waits(std::string name, uint64_t waiting, absl::Duration age, MailCounts hour,
                       std::string answer = "451 4.7.1 try later") {
  DestinationFacts facts;
  facts.name = std::move(name);
  facts.waiting = waiting;
  facts.oldest = kFindingTime - age;
  facts.hour = hour;
  if (waiting == 0) {
    facts.bounce = std::move(answer);
  } else {
    facts.deferral = {std::move(answer), "", Deferral::Kind::kReply, kFindingTime};
  }
  return facts;
}

admin::OverviewResponse Look(const std::vector<DestinationFacts>& all) {
  admin::OverviewResponse response;
  SummarizeDestinations(all, kFindingTime, 20, &response);
  return response;
}

TEST(DestinationFindingsTest, ListsEachCauseOfWithheldRefusalsUnlessAConcernQuotesItsReply) {
  const auto cause = [](std::string reply) {
    const smtp::ReplyMeaning meaning = smtp::ClassifyReply(smtp::RecordedReply(reply));
    return RefusalCause{{.destination = "b.test", .reply = reply, .meaning = meaning}, 2};
  };
  admin::OverviewResponse response =
      Look({Waits("a.test", 1, absl::Minutes(1), {}, "554 5.7.1 <x@a.test>: Relay access denied")});
  ASSERT_EQ(response.concerns_size(), 1);
  SummarizeRefusals(
      {cause("554 5.7.1 <y@b.test>: Relay access denied"), cause("550 5.7.1 DMARC has failed")},
      &response);
  ASSERT_EQ(response.concerns_size(), 2);
  EXPECT_EQ(response.concerns(1).kind(), "mail_refused");
  EXPECT_EQ(response.concerns(1).text(),
            "2 recipients are queued after a 5xx reply (cause: sender_domain), the first for "
            "b.test: 550 5.7.1 DMARC has failed");
}

TEST(DestinationFindingsTest, SaysWhatWaitsSinceWhenAndWhy) {
  const admin::OverviewResponse response =
      Look({Waits("fine.test", 3, absl::Minutes(1), {.delivered = 500}, ""),
            Waits("yahoo.com", 9802, absl::Minutes(192), {.deferred = 40},
                  "421 4.7.0 [TSS04] Messages temporarily deferred")});
  ASSERT_EQ(response.concerns_size(), 1);
  const admin::Concern& concern = response.concerns(0);
  EXPECT_EQ(concern.mood(), admin::ATTENTION);
  EXPECT_EQ(concern.subject(), "yahoo.com");
  EXPECT_EQ(concern.text(),
            "9,802 recipients are queued, the oldest for 3 h 12 min: "
            "421 4.7.0 [TSS04] Messages temporarily deferred");
  EXPECT_NE(concern.advice().find("Yahoo"), std::string::npos);
  EXPECT_EQ(concern.command(), "holdfast explain yahoo.com");
  EXPECT_EQ(response.destinations(0).destination(), "yahoo.com");
  EXPECT_EQ(response.destinations(1).mood(), admin::WELL);
}

TEST(DestinationFindingsTest, ALimitExplainsABacklogBetterThanOneDeferral) {
  DestinationFacts facts =
      Waits("big.test", 148, absl::Seconds(8), {.delivered = 5}, "452 4.2.2 mailbox full");
  facts.limit = "the rate limit of stream news";
  EXPECT_EQ(Look({facts}).destinations(0).last_answer(), facts.limit);
}

TEST(DestinationFindingsTest, AReceiverThatOnlyThrottlesIsReportedAfterMinutes) {
  DestinationFacts facts =
      Waits("big.test", 50, absl::Minutes(9), {.delivered = 500}, "421 4.7.0 Not now");
  facts.last_final = kFindingTime - absl::Minutes(1);
  EXPECT_EQ(Look({facts}).concerns_size(), 0);
  facts.last_final = kFindingTime - absl::Minutes(4);
  EXPECT_EQ(Look({facts}).concerns_size(), 1);
}

TEST(DestinationFindingsTest, OneDeferralNeedsNoAttention) {
  EXPECT_EQ(Look({Waits("grey.test", 1, absl::Minutes(3), {.deferred = 1})}).concerns_size(), 0);
}

TEST(DestinationFindingsTest, ADeadDomainMattersOnARelayWithLittleMail) {
  const DestinationFacts dead = Waits("dead.test", 1, absl::Hours(5), {.deferred = 1});
  EXPECT_EQ(Look({dead}).concerns_size(), 1);
  const DestinationFacts busy = Waits("busy.test", 0, absl::Hours(0), {.delivered = 5000}, "");
  EXPECT_EQ(Look({dead, busy}).concerns_size(), 0);
}

TEST(DestinationFindingsTest, BouncesAreReportedThoughNothingIsQueued) {
  const admin::OverviewResponse response =
      Look({Waits("no.test", 0, absl::Hours(0), {.bounced = 1100}, "550 5.7.1 go away"),
            Waits("some.test", 0, absl::Hours(0), {.delivered = 900, .bounced = 40}, "550 5.1.1")});
  ASSERT_EQ(response.concerns_size(), 1);
  EXPECT_EQ(response.concerns(0).text(),
            "1,100 of 1,100 recipients bounced in the last hour: 550 5.7.1 go away");
}

TEST(DestinationFindingsTest, WhatOperatorsHoldIsNotStuck) {
  DestinationFacts held = Waits("held.test", 400, absl::Hours(9), {}, "");
  held.all_held = true;
  DestinationFacts paused = Waits("paused.test", 400, absl::Hours(9), {});
  paused.paused_until = kFindingTime + absl::Hours(1);
  paused.pause_reason = "their disk is full (anna)";
  const admin::OverviewResponse response = Look({held, paused});
  EXPECT_EQ(response.concerns_size(), 0);
  EXPECT_EQ(response.destinations(0).destination(), "paused.test");
  EXPECT_EQ(response.destinations(0).pause_reason(), "their disk is full (anna)");
}

TEST(DestinationFindingsTest, ManyDestinationsAreSummarized) {
  std::vector<DestinationFacts> all;
  for (char c = 'a'; c < 'a' + 15; ++c) {
    all.push_back(Waits(std::string(1, c) + ".test", 20, absl::Hours(1), {.deferred = 20}));
  }
  const admin::OverviewResponse response = Look(all);
  ASSERT_EQ(response.concerns_size(), 11);
  EXPECT_EQ(response.concerns(10).subject(), "5 more destinations");
  EXPECT_EQ(response.concerns(10).text(), "100 recipients are queued");
}

TEST(DestinationFindingsTest, GreylistingNeedsAttentionOnlyIfItLasts) {
  const auto concerns = [](absl::Duration age) {
    return Look({Waits("grey.test", 26, age, {.deferred = 26}, "450 4.2.0 Greylisted")})
        .concerns_size();
  };
  EXPECT_EQ(concerns(absl::Seconds(5)), 0);
  EXPECT_EQ(concerns(absl::Minutes(20)), 0);
  EXPECT_EQ(concerns(absl::Hours(2)), 1);
}

TEST(DestinationFindingsTest, BouncesAndQueuedMailHaveTheirOwnCauses) {
  DestinationFacts facts =
      Waits("a.test", 2, absl::Minutes(1), {.delivered = 60, .bounced = 20}, "452 4.2.2 full");
  facts.bounce = "550 5.1.1 unknown";
  EXPECT_EQ(Look({facts}).concerns(0).text(),
            "20 of 80 recipients bounced in the last hour: 550 5.1.1 unknown");
  facts.waiting = 15;
  facts.hour = {.bounced = 1};
  EXPECT_EQ(Look({facts}).concerns(0).text(),
            "15 recipients are queued, the oldest for 1 min: 452 4.2.2 full");
}

// Only three were attempted before the host's backoff began.
std::vector<DestinationFacts> BehindOneHost(const char* failure, Deferral::Kind kind) {
  std::vector<DestinationFacts> all;
  for (int i = 0; i < 500; ++i) {
    all.push_back(Waits(format("d{}.test", i), 1, absl::Seconds(5), {}, i < 3 ? failure : ""));
    all.back().next_hop = "primary.test";
    if (i < 3) all.back().deferral.kind = kind;
  }
  return all;
}

TEST(DestinationFindingsTest, AnUnreachableNextHopIsOneConcern) {
  std::vector<DestinationFacts> all =
      BehindOneHost("Connection refused", Deferral::Kind::kUnreachable);
  const admin::OverviewResponse response = Look(all);
  ASSERT_EQ(response.concerns_size(), 1);
  EXPECT_EQ(response.concerns(0).subject(), "primary.test");
  EXPECT_EQ(response.concerns(0).text(),
            "next hop is unreachable: 500 recipients in 500 domains: Connection refused");
  EXPECT_EQ(response.concerns(0).command(), "holdfast queue retry --next-hop primary.test");
  for (const admin::DestinationLook& row : response.destinations()) {
    EXPECT_EQ(row.mood(), admin::TROUBLE);
    EXPECT_EQ(row.last_answer(), "Connection refused");
  }
  all.back().last_final = kFindingTime + absl::Seconds(1);
  EXPECT_EQ(Look(all).concerns_size(), 0) << "the host has accepted mail since";
}

TEST(DestinationFindingsTest, ANextHopThatDefersAllMailIsOneConcern) {
  const admin::OverviewResponse response = Look(BehindOneHost("421 busy", Deferral::Kind::kReply));
  ASSERT_EQ(response.concerns_size(), 1);
  EXPECT_EQ(response.concerns(0).text(),
            "next hop defers mail: 500 recipients in 500 domains: 421 busy");
  EXPECT_EQ(Look(BehindOneHost("450 Greylisted", Deferral::Kind::kReply)).concerns_size(), 0);
}

// Each has one recipient, whose attempt has just failed.
std::vector<DestinationFacts> FailingDomains(int count, Deferral::Kind kind, absl::Duration age) {
  std::vector<DestinationFacts> all;
  for (int i = 0; i < count; ++i) {
    all.push_back(Waits(format("d{}.test", i), 1, age, {.deferred = 1}, "no answer"));
    all.back().deferral.kind = kind;
    all.back().by_mx = true;
  }
  return all;
}

std::vector<DestinationFacts> WithDeliveries(std::vector<DestinationFacts> all, int domains,
                                             absl::Duration ago, bool by_mx = true) {
  for (int i = 0; i < domains; ++i) {
    all.push_back(Waits(format("fine{}.test", i), 0, {}, {.delivered = 1}, ""));
    all.back().last_final = kFindingTime - ago;
    all.back().by_mx = by_mx;
  }
  return all;
}

std::string CriticalKinds(const std::vector<DestinationFacts>& all,
                          absl::Time complete_since = absl::InfinitePast()) {
  admin::OverviewResponse response;
  SummarizeDestinations(all, kFindingTime, 20, &response, complete_since);
  std::string kinds;
  for (const admin::Concern& one : response.concerns()) {
    if (one.mood() == admin::TROUBLE) kinds += one.kind();
  }
  return kinds;
}

TEST(DestinationFindingsTest, DnsThatFailsForAllDomainsIsOneCriticalConcern) {
  std::vector<DestinationFacts> all = FailingDomains(20, Deferral::Kind::kDns, absl::Minutes(20));
  for (DestinationFacts& one : all) one.next_hop = "mx.provider.test";  // Of earlier deliveries.
  const admin::OverviewResponse response = Look(WithDeliveries(all, 3, absl::Minutes(21)));
  ASSERT_EQ(response.concerns_size(), 1);
  EXPECT_EQ(response.concerns(0).mood(), admin::TROUBLE);
  EXPECT_EQ(response.concerns(0).text(),
            "DNS lookups fail: 20 recipients in 20 domains: no answer");
  EXPECT_EQ(response.concerns(0).command(), "holdfast queue retry --all");
  EXPECT_EQ(CriticalKinds(WithDeliveries(all, 1, -absl::Seconds(1))), "") << "DNS is back";
  EXPECT_EQ(CriticalKinds(WithDeliveries(all, 30, -absl::Seconds(1), /*by_mx=*/false)), "dns_fails")
      << "a route to an address needs no DNS";
}

TEST(DestinationFindingsTest, DomainsThatWorkedUntilDnsFailedCountHoweverOldTheirMailIs) {
  std::vector<DestinationFacts> all = FailingDomains(8, Deferral::Kind::kDns, absl::Hours(2));
  for (DestinationFacts& one : all) one.last_final = kFindingTime - absl::Minutes(1);
  EXPECT_EQ(CriticalKinds(all), "dns_fails");
}

TEST(DestinationFindingsTest, DeadDomainsAreNoGeneralFailure) {
  for (const Deferral::Kind kind : {Deferral::Kind::kDns, Deferral::Kind::kUnreachable}) {
    std::vector<DestinationFacts> one = FailingDomains(1, kind, absl::Minutes(1));
    one[0].waiting = 5000;
    EXPECT_EQ(CriticalKinds(one), "");
    const std::vector<DestinationFacts> fresh = FailingDomains(20, kind, absl::Minutes(1));
    EXPECT_EQ(CriticalKinds(WithDeliveries(fresh, 200, absl::Seconds(30))), "")
        << "after a mailing";
    const std::vector<DestinationFacts> old = FailingDomains(20, kind, absl::Hours(9));
    EXPECT_EQ(CriticalKinds(WithDeliveries(old, 1, absl::Minutes(30))), "") << "in a quiet hour";
    EXPECT_EQ(CriticalKinds(old, kFindingTime - absl::Hours(8)), "") << "in a quiet night";
  }
}

TEST(DestinationFindingsTest, ABlockedPortIsToldFromOneUnreachableHost) {
  std::vector<DestinationFacts> all = FailingDomains(9, Deferral::Kind::kUnreachable, {});
  for (DestinationFacts& one : all) one.next_hop = "mx." + one.name;
  EXPECT_EQ(CriticalKinds(all), "mx_hosts_unreachable");
  for (DestinationFacts& one : all) one.next_hop = "mx.provider.test";
  EXPECT_EQ(CriticalKinds(all), "");
}

TEST(DestinationFindingsTest, ASmarthostThatCannotBeResolvedIsAFailureOfDns) {
  EXPECT_EQ(CriticalKinds(BehindOneHost("lookup failed", Deferral::Kind::kDns)), "dns_fails");
}

TEST(DestinationFindingsTest, AnUnreachableDestinationIsNeverShownAsHealthy) {
  DestinationFacts dead = Waits("dead.test", 1, absl::Minutes(1), {}, "Connection refused");
  dead.deferral.kind = Deferral::Kind::kUnreachable;
  const admin::OverviewResponse response = Look({dead});
  EXPECT_EQ(response.concerns_size(), 0);
  EXPECT_EQ(response.destinations(0).mood(), admin::ATTENTION);
}

}  // namespace
}  // namespace holdfast::node
