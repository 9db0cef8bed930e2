#include "node/admin/overview/mail_figures.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "base/text.h"

namespace holdfast::node {
namespace {

using Seen = MailFigures::Seen;

const absl::Time kStart = absl::FromUnixSeconds(1'800'000'000);

queue::Event Accepted(absl::Time at, bool is_notice = false) {
  queue::MessageAccepted accepted;
  accepted.message.accepted = at;
  accepted.message.is_notice = is_notice;
  return accepted;
}

queue::Event Ended(const std::string& destination, queue::RecipientEnd end, absl::Time at,
                   const std::string& actor = "") {
  queue::RecipientFinal final;
  final.destination = destination;
  final.end = end;
  final.at = at;
  final.actor = actor;
  final.reply = {550, "5.1.1", "5.1.1 no such user here", "mx." + destination + " [192.0.2.1]:25",
                 ""};
  return final;
}

queue::Event Deferred(const std::string& destination, absl::Time at, const std::string& text) {
  queue::RecipientDeferred deferred;
  deferred.destination = destination;
  deferred.at = at;
  deferred.reply = {421, "4.7.0", text, "mx." + destination + " [192.0.2.1]:25", ""};
  return deferred;
}

std::optional<DestinationFigures> Find(const MailFigures& figures, const std::string& name,
                                       absl::Time now) {
  for (DestinationFigures& one : figures.Destinations(now)) {
    if (one.destination == name) return std::move(one);
  }
  return std::nullopt;
}

TEST(MailFiguresTest, CountsByTheTimesOfEvents) {
  MailFigures figures(kStart - absl::Hours(1));
  const absl::Time then = kStart - absl::Minutes(30);
  figures.Count(std::vector{Accepted(then), Accepted(then, /*is_notice=*/true),
                            Ended("a.test", queue::RecipientEnd::kDelivered, kStart),
                            Ended("a.test", queue::RecipientEnd::kRemoved, kStart, "anna"),
                            Ended("b.test", queue::RecipientEnd::kExpired, kStart)},
                Seen::kLed, kStart);
  using Day = MailFigures::Day;
  EXPECT_EQ(figures.day().At(Day::NumberOf(then)).counts, (MailCounts{.accepted = 1}));
  EXPECT_EQ(figures.day().At(Day::NumberOf(kStart)).counts,
            (MailCounts{.delivered = 1, .bounced = 1}));
  EXPECT_EQ(Find(figures, "a.test", kStart)->counts, (MailCounts{.delivered = 1}));
}

TEST(MailFiguresTest, WhatWasBeforeTheStartIsMissingAndNotZero) {
  const MailFigures figures(kStart);
  using Day = MailFigures::Day;
  EXPECT_TRUE(figures.day().At(Day::NumberOf(kStart - absl::Hours(3))).missing);
  EXPECT_FALSE(figures.day().At(Day::NumberOf(kStart + absl::Minutes(10))).missing);
}

TEST(MailFiguresTest, ADestinationHasTheLastHourAndItsLastDeferral) {
  MailFigures figures(kStart);
  figures.Count(std::vector{Deferred("a.test", kStart, "4.7.0 too much")}, Seen::kLed, kStart);
  // An older reply, from a group that is applied later.
  figures.Count(std::vector{Deferred("a.test", kStart - absl::Minutes(1), "4.7.0 older")},
                Seen::kLed, kStart);
  EXPECT_EQ(Find(figures, "a.test", kStart)->counts, (MailCounts{.deferred = 2}));
  const absl::Time later = kStart + absl::Hours(2);
  ASSERT_TRUE(Find(figures, "a.test", later));
  EXPECT_EQ(Find(figures, "a.test", later)->counts, MailCounts());
  EXPECT_EQ(Find(figures, "a.test", later)->deferral.text, "421 4.7.0 too much");
}

TEST(MailFiguresTest, TheLastDeferralAndTheMostCommonBounceAreKeptApart) {
  MailFigures figures(kStart);
  std::vector events(20, Ended("a.test", queue::RecipientEnd::kBounced, kStart));
  events.push_back(Deferred("a.test", kStart + absl::Seconds(1), "4.7.0 too much"));
  for (int i = 0; i < 8; ++i) {
    events.push_back(Ended("a.test", queue::RecipientEnd::kBounced, kStart + absl::Seconds(2)));
    std::get<queue::RecipientFinal>(events.back()).reply = {554, format("5.7.{}", i), "no", "", ""};
  }
  figures.Count(events, Seen::kLed, kStart);
  EXPECT_EQ(Find(figures, "a.test", kStart)->bounce, "550 5.1.1 no such user here");
  EXPECT_EQ(Find(figures, "a.test", kStart)->deferral.text, "421 4.7.0 too much");
  EXPECT_EQ(Find(figures, "a.test", kStart + absl::Hours(2))->bounce, "");
}

TEST(MailFiguresTest, RecentCountsIncludeTheCurrentSecond) {
  MailFigures figures(kStart);
  for (int i = 0; i < 60; ++i) {
    figures.Count(std::vector{Accepted(kStart + absl::Seconds(3 * i))}, Seen::kLed, kStart);
  }
  EXPECT_EQ(figures.Recent(absl::Seconds(30), kStart + absl::Seconds(30)).accepted, 11U);
  EXPECT_EQ(figures.Recent(absl::Minutes(5), kStart + absl::Minutes(5)).accepted, 60U);
  EXPECT_EQ(figures.Recent(absl::Minutes(5), kStart + absl::Minutes(6)).accepted, 40U);
  EXPECT_EQ(figures.Recent(absl::Minutes(5), kStart + absl::Hours(6)).accepted, 0U);
}

TEST(MailFiguresTest, CountersBeginAtZeroAndNeverFall) {
  MailFigures figures(kStart);
  const std::vector one{Ended("a.test", queue::RecipientEnd::kBounced, kStart)};
  figures.Count(one, Seen::kLed, kStart);
  figures.CountApart({"a.test"});
  EXPECT_EQ(figures.Outcomes().at("a.test").bounced, 0U);
  figures.Count(one, Seen::kLed, kStart);
  figures.Count(one, Seen::kFollowed, kStart);
  figures.CountApart({"b.test", "a.test"});
  EXPECT_EQ(figures.Outcomes().at("a.test").bounced, 1U);
  EXPECT_EQ(figures.Outcomes().at("other").bounced, 1U);
  EXPECT_EQ(figures.bounces().at("unknown_user"), 2U);
}

TEST(MailFiguresTest, WhatTheDayHasAlreadyIsNotCountedTwice) {
  MailFigures figures(kStart);
  figures.Count(std::vector{Ended("a.test", queue::RecipientEnd::kDelivered, kStart)},
                Seen::kBefore, kStart);
  EXPECT_EQ(figures.day().At(MailFigures::Day::NumberOf(kStart)).counts, MailCounts());
  EXPECT_EQ(Find(figures, "a.test", kStart)->counts, (MailCounts{.delivered = 1}));
  EXPECT_EQ(figures.Outcomes().at("other").delivered, 0U);
}

TEST(MailFiguresTest, MemoryIsBoundedAndTroubleStays) {
  MailFigures figures(kStart);
  figures.Count(std::vector{Deferred("stuck.test", kStart, "4.7.0 no")}, Seen::kLed, kStart);
  std::vector<std::string> names;
  for (size_t i = 0; i < 2 * MailFigures::kDestinationsMax; ++i) {
    names.push_back(format("d{}.test", i));
    figures.Count(std::vector{Ended(names.back(), queue::RecipientEnd::kDelivered, kStart)},
                  Seen::kLed, kStart + absl::Milliseconds(i));
  }
  EXPECT_LE(figures.Destinations(kStart).size(), MailFigures::kDestinationsMax);
  EXPECT_TRUE(Find(figures, "stuck.test", kStart));
  EXPECT_TRUE(Find(figures, names.back(), kStart));
  figures.CountApart(names);
  EXPECT_EQ(figures.Outcomes().size(), MailFigures::kCountedMax + 1);
}

}  // namespace
}  // namespace holdfast::node
