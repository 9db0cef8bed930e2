#include "node/security/mta_sts/sts_policy_cache.h"

#include <gtest/gtest.h>

#include "base/text.h"

namespace holdfast::node {
namespace {

using smtp::MtaStsPolicy;

const absl::Time kStart = absl::FromUnixSeconds(1'798'000'000);
constexpr absl::Duration kDay = absl::Hours(24);

MtaStsPolicy Rules(std::string host = "mx.big.test", absl::Duration age = 10 * kDay) {
  return {MtaStsPolicy::kEnforce, {std::move(host)}, age};
}

class StsPolicyCacheTest : public testing::Test {
 protected:
  // Acts as a node does for mail: reports the TXT record, and fetches the policy if required.
  StsStep Mail(StsPolicyCache& cache, const std::string& id,
               const absl::StatusOr<MtaStsPolicy>& served) {
    const StsStep step = cache.OnRecord("big.test", id, now_);
    if (step != StsStep::kGoOn) cache.OnFetched("big.test", id, /*for_mail=*/true, served, now_);
    return step;
  }
  std::string HostOf(const StsPolicyCache& cache, const std::string& domain = "big.test") const {
    const auto policy = cache.Find(domain, now_);
    return policy == nullptr ? "" : policy->rules.mx.front();
  }
  // Replicates the rows as the control group's log would.
  static void Share(StsPolicyCache& from, const std::vector<StsPolicyCache*>& all) {
    const std::vector<StsPolicyCache::Row> rows = from.TakeUnsaved(1 << 20);
    for (StsPolicyCache* const one : all) one->OnRows(rows);
  }

  absl::Time now_ = kStart;
  StsPolicyCache cache_;
  StsPolicyCache other_;
};

TEST_F(StsPolicyCacheTest, APolicyIsFetchedOnceAndAgainWhenItsIdChanges) {
  EXPECT_EQ(Mail(cache_, "", Rules()), StsStep::kGoOn);
  EXPECT_EQ(Mail(cache_, "1", Rules("one.test")), StsStep::kFetch);
  EXPECT_EQ(Mail(cache_, "1", Rules("no.test")), StsStep::kGoOn);
  EXPECT_EQ(HostOf(cache_), "one.test");
  EXPECT_EQ(Mail(cache_, "2", Rules("two.test")), StsStep::kFetch);
  EXPECT_EQ(HostOf(cache_), "two.test");
}

TEST_F(StsPolicyCacheTest, APolicyAppliesWhileItsRecordOrServerIsUnavailable) {
  Mail(cache_, "1", Rules());
  now_ += 9 * kDay;
  EXPECT_EQ(Mail(cache_, "", Rules()), StsStep::kGoOn);
  EXPECT_EQ(Mail(cache_, "2", absl::UnavailableError("away")), StsStep::kFetch);
  EXPECT_EQ(HostOf(cache_), "mx.big.test");
  now_ += kDay;
  EXPECT_EQ(HostOf(cache_), "");
}

TEST_F(StsPolicyCacheTest, ItIsRefreshedWellBeforeItEndsAndNoMailWaitsForThat) {
  Mail(cache_, "1", Rules());
  now_ += 4 * kDay;
  EXPECT_EQ(Mail(cache_, "1", Rules()), StsStep::kGoOn);
  now_ += kDay;
  EXPECT_EQ(Mail(cache_, "1", Rules()), StsStep::kFetchBehind);
  now_ += 9 * kDay;
  EXPECT_EQ(HostOf(cache_), "mx.big.test");
}

TEST_F(StsPolicyCacheTest, AServerThatFailsIsAskedSeldomUnlessTheIdIsNew) {
  const absl::Status away = absl::UnavailableError("away");
  EXPECT_EQ(Mail(cache_, "1", away), StsStep::kFetch);
  now_ += absl::Minutes(4);
  EXPECT_EQ(Mail(cache_, "1", away), StsStep::kGoOn);
  now_ += absl::Minutes(1);
  EXPECT_EQ(Mail(cache_, "1", away), StsStep::kFetch);
  now_ += absl::Minutes(5);
  EXPECT_EQ(Mail(cache_, "1", away), StsStep::kGoOn);
  EXPECT_EQ(Mail(cache_, "2", away), StsStep::kFetch);
  // A failure is logged once for each id.
  EXPECT_TRUE(cache_.OnFetched("a.test", "1", true, away, now_));
  EXPECT_FALSE(cache_.OnFetched("a.test", "1", true, away, now_));
  for (int i = 0; i < 100; ++i) cache_.OnFetched("big.test", "2", true, away, now_);
  now_ += StsPolicyCache::kRetryMax;
  EXPECT_EQ(Mail(cache_, "2", Rules()), StsStep::kFetch);
}

TEST_F(StsPolicyCacheTest, WhatOneNodeFetchedAllKnow) {
  Mail(cache_, "1", Rules());
  Share(cache_, {&cache_, &other_});
  EXPECT_EQ(HostOf(other_), "mx.big.test");
  EXPECT_EQ(Mail(other_, "1", Rules()), StsStep::kGoOn);
  EXPECT_TRUE(cache_.TakeUnsaved(1 << 20).empty());
  // A node that starts loads the policy from its rows.
  StsPolicyCache started;
  started.OnAllRows({{"big.test", BytesOf(*cache_.Find("big.test", now_))}});
  EXPECT_EQ(HostOf(started), "mx.big.test");
  started.OnAllRows({});
  EXPECT_EQ(HostOf(started), "");
}

TEST_F(StsPolicyCacheTest, NodesWithDifferentDnsAnswersDoNotRefetchInTurn) {
  Mail(cache_, "1", Rules("old.test"));
  Share(cache_, {&cache_, &other_});
  EXPECT_EQ(Mail(other_, "2", Rules("new.test")), StsStep::kFetch);
  Share(other_, {&cache_, &other_});
  // This node still sees the previous record.
  EXPECT_EQ(Mail(cache_, "1", Rules("old.test")), StsStep::kGoOn);
  EXPECT_EQ(HostOf(cache_), "new.test");
}

TEST_F(StsPolicyCacheTest, WhatDidNotGetIntoTheLogIsKeptForTheNextTry) {
  Mail(cache_, "1", Rules());
  const std::vector<StsPolicyCache::Row> rows = cache_.TakeUnsaved(1 << 20);
  ASSERT_EQ(rows.size(), 1u);
  cache_.KeepUnsaved(rows);
  // Neither an older row nor a snapshot without the policy removes it from this node.
  cache_.OnRows({{"big.test", std::nullopt}});
  cache_.OnAllRows({});
  EXPECT_EQ(HostOf(cache_), "mx.big.test");
  EXPECT_EQ(cache_.TakeUnsaved(1 << 20), rows);
}

TEST_F(StsPolicyCacheTest, ExpiredPoliciesAreDroppedOnAllNodes) {
  Mail(cache_, "1", Rules());
  Share(cache_, {&cache_, &other_});
  now_ += 10 * kDay;
  cache_.DropEnded(now_);
  Share(cache_, {&cache_, &other_});
  EXPECT_EQ(cache_.size() + other_.size(), 0u);
}

TEST_F(StsPolicyCacheTest, RecentlyUsedPoliciesAreRefreshedInTheBackground) {
  for (const char* const domain : {"a.test", "b.test", "c.test"}) {
    cache_.OnFetched(domain, "1", true, Rules(), now_);
  }
  std::string after;
  EXPECT_TRUE(cache_.Ending(now_ + 6 * kDay, 2, &after).empty());
  now_ += 7 * kDay;
  EXPECT_EQ(cache_.Ending(now_, 2, &after), (std::vector<std::string>{"a.test", "b.test"}));
  EXPECT_EQ(cache_.Ending(now_, 2, &after), (std::vector<std::string>{"c.test"}));
  EXPECT_EQ(after, "");
  // Refreshes continue for the policy's lifetime plus a month.
  for (; now_ < kStart + 40 * kDay; now_ += 7 * kDay) {
    EXPECT_EQ(cache_.Ending(now_, 9, &after).size(), 3u) << now_;
    for (const char* const domain : {"a.test", "b.test", "c.test"}) {
      cache_.OnFetched(domain, "1", /*for_mail=*/false, Rules(), now_);
    }
  }
  EXPECT_TRUE(cache_.Ending(now_, 9, &after).empty());
}

TEST_F(StsPolicyCacheTest, ItsMemoryIsBounded) {
  StsPolicyCache few({.policies = 10, .bytes = 1 << 20, .tries = 10});
  for (int i = 0; i < 100; ++i) {
    few.OnFetched(format("{}.test", i), "1", true, Rules("mx.test", (i + 1) * kDay), now_);
  }
  EXPECT_EQ(few.size(), 10u);
  EXPECT_EQ(HostOf(few, "99.test"), "mx.test");
  StsPolicyCache small({.policies = 1000, .bytes = 10'000, .tries = 10});
  small.OnFetched("modest.test", "1", true, Rules(), now_);
  MtaStsPolicy large = Rules();
  large.mx.assign(100, "mx.large.test");
  for (int i = 0; i < 10; ++i) small.OnFetched(format("{}.test", i), "1", true, large, now_);
  EXPECT_EQ(HostOf(small, "modest.test"), "mx.big.test");
  EXPECT_LT(small.size(), 5u);
}

TEST_F(StsPolicyCacheTest, WithoutHttpsAccessNoMailWaitsAndFetchesAreRare) {
  const auto answer = [&](const std::string& domain, bool reached) {
    return cache_.OnAnswer(domain, reached, now_);
  };
  for (const char* const domain : {"a.test", "a.test", "b.test", "c.test"}) {
    EXPECT_EQ(answer(domain, false), HttpsReach::Transition::kNone);
  }
  EXPECT_EQ(cache_.OnRecord("big.test", "1", now_), StsStep::kFetch);
  EXPECT_EQ(answer("d.test", false), HttpsReach::Transition::kClosed);
  EXPECT_EQ(cache_.OnRecord("big.test", "1", now_), StsStep::kGoOn);
  now_ += HttpsReach::kTryInterval;
  EXPECT_EQ(cache_.OnRecord("big.test", "1", now_), StsStep::kFetchBehind);
  EXPECT_EQ(cache_.OnRecord("other.test", "1", now_), StsStep::kGoOn);
  EXPECT_EQ(answer("big.test", false), HttpsReach::Transition::kNone);
  EXPECT_EQ(answer("big.test", true), HttpsReach::Transition::kOpen);
  EXPECT_EQ(cache_.OnRecord("other.test", "1", now_), StsStep::kFetch);
}

}  // namespace
}  // namespace holdfast::node
