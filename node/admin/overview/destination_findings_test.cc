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

TEST(DestinationFindingsTest, AnUnreachableDestinationIsNeverShownAsHealthy) {
  DestinationFacts dead = Waits("dead.test", 1, absl::Minutes(1), {}, "Connection refused");
  dead.deferral.kind = Deferral::Kind::kUnreachable;
  const admin::OverviewResponse response = Look({dead});
  EXPECT_EQ(response.concerns_size(), 0);
  EXPECT_EQ(response.destinations(0).mood(), admin::ATTENTION);
}

}  // namespace
}  // namespace holdfast::node
