#include "node/inbound/quota/send_ledger.h"

#include <gtest/gtest.h>

#include <deque>
#include <random>

namespace holdfast::node {
namespace {

const RateLimit kLimit{2000, absl::Hours(1)};
const absl::Time kBegin = absl::FromUnixSeconds(1'700'000'000);

// Sends if it may.
bool Send(SendLedger* ledger, uint32_t recipients, absl::Time now) {
  if (ledger->WaitOf("user/a", kLimit, recipients, now)) return false;
  ledger->Count("user/a", kLimit, recipients, now);
  return true;
}

TEST(SendLedgerTest, AMessageWithAThousandRecipientsCountsAsAThousand) {
  SendLedger ledger(1);
  EXPECT_TRUE(Send(&ledger, 1000, kBegin));
  EXPECT_TRUE(Send(&ledger, 999, kBegin));
  EXPECT_FALSE(Send(&ledger, 2, kBegin));
  EXPECT_TRUE(Send(&ledger, 1, kBegin));
  EXPECT_EQ(ledger.Used("user/a", kLimit, kBegin), 2000U);
  EXPECT_EQ(ledger.Used("user/b", kLimit, kBegin), 0U);
}

TEST(SendLedgerTest, ItSaysWhenSoManyFit) {
  SendLedger ledger(1);
  ASSERT_TRUE(Send(&ledger, 500, kBegin));
  ASSERT_TRUE(Send(&ledger, 1500, kBegin + absl::Minutes(30)));
  const absl::Time for_one = *ledger.WaitOf("user/a", kLimit, 1, kBegin + absl::Minutes(31));
  const absl::Time for_many = *ledger.WaitOf("user/a", kLimit, 501, kBegin + absl::Minutes(31));
  EXPECT_GE(for_one, kBegin + absl::Hours(1));
  EXPECT_LE(for_one, kBegin + absl::Minutes(62));
  EXPECT_GE(for_many, kBegin + absl::Minutes(90));
  EXPECT_FALSE(ledger.WaitOf("user/a", kLimit, 500, for_one));
  EXPECT_FALSE(ledger.WaitOf("user/a", kLimit, 501, for_many));
}

TEST(SendLedgerTest, MoreThanTheLimitGoesWhenNothingElseCounts) {
  SendLedger ledger(1);
  EXPECT_TRUE(Send(&ledger, 1, kBegin));
  EXPECT_FALSE(Send(&ledger, 5000, kBegin));
  EXPECT_TRUE(Send(&ledger, 5000, kBegin + absl::Hours(2)));
  EXPECT_FALSE(Send(&ledger, 1, kBegin + absl::Hours(2)));
}

TEST(SendLedgerTest, NoPeriodExceedsTheLimitAndNearlyAllOfItIsUsable) {
  SendLedger ledger(1);
  std::mt19937 random(7);  // NOLINT(bugprone-random-generator-seed): the same each time.
  std::deque<std::pair<absl::Time, uint32_t>> sent;
  uint64_t in_period = 0;
  uint64_t all = 0;
  absl::Time now = kBegin;
  while (now < kBegin + absl::Hours(50)) {
    now += absl::Seconds(random() % 10);
    const uint32_t recipients = 1 + random() % 20;
    if (!Send(&ledger, recipients, now)) continue;
    sent.emplace_back(now, recipients);
    in_period += recipients;
    all += recipients;
    for (; sent.front().first <= now - kLimit.per; sent.pop_front()) {
      in_period -= sent.front().second;
    }
    ASSERT_LE(in_period, kLimit.count);
  }
  EXPECT_GE(all, 50 * kLimit.count * 95 / 100);
}

TEST(SendLedgerTest, WhatOthersCountedMayComeTwiceAndInAnyOrder) {
  SendLedger one(1);
  SendLedger other(2);
  const peer_call::SentMail first = one.Count("user/a", kLimit, 10, kBegin);
  const peer_call::SentMail second = one.Count("user/a", kLimit, 10, kBegin);
  other.Count("user/a", kLimit, 100, kBegin);
  for (const peer_call::SentMail& told : {second, first, second}) other.Learn(told);
  EXPECT_EQ(other.Used("user/a", kLimit, kBegin), 120U);
}

TEST(SendLedgerTest, GossipConverges) {
  SendLedger one(1);
  SendLedger other(2);
  uint64_t one_told = 0;
  uint64_t other_told = 0;
  one.Count("user/a", kLimit, 10, kBegin);
  for (const auto& told : one.Updates(&one_told, 100)) other.Learn(told);
  for (const auto& told : other.Updates(&other_told, 100)) one.Learn(told);
  EXPECT_TRUE(one.Updates(&one_told, 100).empty());
  EXPECT_TRUE(other.Updates(&other_told, 100).empty());
}

TEST(SendLedgerTest, TheLeastRecentlyActiveSenderIsEvicted) {
  SendLedger ledger(1);
  for (size_t i = 0; i <= kSendersKept; ++i) {
    ledger.Count("user/" + std::to_string(i), kLimit, 1, kBegin);
  }
  EXPECT_LE(ledger.senders(), kSendersKept);
  EXPECT_EQ(ledger.Used("user/0", kLimit, kBegin), 0U);
  EXPECT_EQ(ledger.Used("user/" + std::to_string(kSendersKept), kLimit, kBegin), 1U);
}

TEST(SendLedgerTest, RefusalsAtSeveralNodesAreOneEpisodeThatEnds) {
  SendLedger one(1);
  SendLedger other(2);
  const auto gossip = [](const SendLedger& from, SendLedger& to) {
    uint64_t seen = 0;
    for (const peer_call::SentMail& update : from.Updates(&seen, 10)) to.Learn(update);
  };
  Send(&one, 2000, kBegin);
  gossip(one, other);
  EXPECT_TRUE(other.Episodes(kBegin).empty()) << "nothing was refused yet";
  one.NoteRefusal("user/a", kLimit, kBegin + absl::Hours(1), kBegin);
  other.NoteRefusal("user/a", kLimit, kBegin + absl::Hours(1), kBegin + absl::Minutes(59));
  gossip(one, other);
  gossip(other, one);
  for (SendLedger* ledger : {&one, &other}) {
    EXPECT_EQ(ledger->Episodes(kBegin + absl::Minutes(63))["user/a"].since_us(),
              absl::ToUnixMicros(kBegin));
    EXPECT_TRUE(ledger->Episodes(kBegin + absl::Minutes(65)).empty());
  }
}

}  // namespace
}  // namespace holdfast::node
