#include "node/outbound/pools/source_selector.h"

#include <gtest/gtest.h>

#include <array>
#include <set>

#include "base/log.h"
#include "base/random.h"
#include "queue/state/memory_tables.h"

namespace holdfast::node {
namespace {

constexpr size_t kTestNodes = 3;
constexpr size_t kTestGroups = 4;
constexpr char kNew[] = "192.0.2.1";
constexpr char kSecond[] = "192.0.2.2";
constexpr char kSpare[] = "192.0.2.3";

smtp::IpAddress TestIp(const std::string& text) { return *smtp::IpAddress::Parse(text); }

// Three nodes with a selector each, over shared rows. Node N holds 192.0.2.N.
class SourceSelectorTest : public ::testing::Test {
 protected:
  SourceSelectorTest() : usage_({&groups_[0], &groups_[1], &groups_[2], &groups_[3]}) {
    SetLogLevel(LogLevel::kError);
    pools_.by_name["news"] = {{{TestIp(kNew), "m1.test", {}}, {TestIp(kSecond), "m2.test", {}}},
                              ""};
    pools_.by_name["spare"] = {{{TestIp(kSpare), "m3.test", {}}}, ""};
    request_.pool = "news";
    request_.receiver = ".receiver.test";
    claims_->complete = true;
    claims_->nodes = kTestNodes;
    for (size_t node = 0; node < kTestNodes; ++node) {
      const smtp::IpAddress ip = smtp::IpAddress::V4({192, 0, 2, static_cast<uint8_t>(node + 1)});
      claims_->pooled[ip] = claims_->own[ip] = {{NodeId(node + 1), "node.test", false}};
      Restart(node);
    }
  }

  void Restart(size_t node) {
    nodes_[node] = std::make_unique<SourceSelector>(
        SourceSelector::Parts{usage_, clock_, NodeId(node + 1), [this] { return claims_; },
                              [](NodeId) { return false; }});
  }
  std::vector<PoolAddress>& addresses() { return pools_.by_name["news"].addresses; }

  // One attempt of the unit with `history_`. Returns its address; empty if it had to wait.
  std::string Attempt(size_t node, SourceVerdict verdict = SourceVerdict::kAccepted) {
    const SourceSelector::Choice choice = nodes_[node]->Choose(pools_, request_, history_, {});
    why_ = choice.why;
    if (!choice.source.ip) return "";
    queue::Tables& group = groups_[rng_.Below(kTestGroups)];
    const bool delivers = verdict == SourceVerdict::kAccepted;
    if (delivers) queue::CountSourceIntent(SourceUseOf(choice.source), group);
    judged_ = nodes_[node]->Judge(pools_, choice.source, history_, verdict, "the reply");
    queue::CountSourceOutcome(judged_.use, delivers, group);
    history_ = delivers ? command::SourceHistory() : judged_.use.history();
    return choice.source.ip->ToString();
  }

  // The nodes send all that they may, up to `most`. Returns the count.
  uint64_t Send(absl::Duration time, absl::Duration step, uint64_t most = UINT64_MAX) {
    uint64_t sent = 0;
    for (const absl::Time end = clock_.Now() + time; clock_.Now() < end; clock_.Advance(step)) {
      while (sent < most && !Attempt(rng_.Below(kTestNodes)).empty()) ++sent;
      if (restarts_ && rng_.OneIn(10)) Restart(rng_.Below(kTestNodes));
    }
    return sent;
  }
  uint64_t SendForADay(uint64_t most = UINT64_MAX) {
    return Send(absl::Hours(24), absl::Minutes(20), most);
  }

  ManualClock clock_{absl::FromUnixSeconds(int64_t{20'000} * 86'400)};  // Midnight.
  Random rng_{1};
  bool restarts_ = false;
  std::array<queue::MemoryTables, kTestGroups> groups_;
  SourceUsage usage_;
  std::shared_ptr<AddressClaims> claims_ = std::make_shared<AddressClaims>();
  std::array<std::unique_ptr<SourceSelector>, kTestNodes> nodes_;
  PoolSettings pools_;
  SourceRequest request_;
  command::SourceHistory history_;
  SourceSelector::Judgement judged_;
  std::string why_;
};

TEST_F(SourceSelectorTest, WarmUpGrowsOverWeeksWithRestarts) {
  addresses() = {{TestIp(kNew), "m1.test", WarmUpSettings{24, 20, 600}}};
  restarts_ = true;
  uint64_t allowance = 24;
  for (int day = 0; allowance <= 600; ++day) {
    SCOPED_TRACE(day);
    if (day == 5) {
      EXPECT_EQ(SendForADay(allowance / 2), allowance / 2);  // Too little to grow.
    } else if (day == 9) {
      clock_.Advance(absl::Hours(3 * 24));
    } else {
      const uint64_t morning = Send(absl::Hours(11), absl::Minutes(20));
      EXPECT_NEAR(morning, allowance * 0.49, allowance * 0.02 + 1);
      EXPECT_EQ(morning + Send(absl::Hours(13), absl::Minutes(20)), allowance);
      allowance += allowance / 5;
    }
  }
  EXPECT_EQ(Send(absl::Seconds(1), absl::Seconds(1), 1000), 1000u);
  clock_.Advance(queue::kSourceRowLifetime + absl::Hours(24) - absl::Seconds(1));
  EXPECT_EQ(SendForADay(), 24u);
}

TEST_F(SourceSelectorTest, WarmUpDoesNotGrowAfterDeferrals) {
  addresses() = {{TestIp(kNew), "m1.test", WarmUpSettings{48, 50, 1000}}};
  for (int i = 0; i < 3; ++i) {
    EXPECT_EQ(Attempt(0, SourceVerdict::kDeferred), kNew);
    clock_.Advance(absl::Minutes(20));
  }
  EXPECT_EQ(Send(absl::Hours(23), absl::Minutes(20)), 48u);
  EXPECT_EQ(SendForADay(), 48u);
  EXPECT_EQ(SendForADay(), 72u);
  EXPECT_EQ(usage_.WarmUpDays(pools_.by_name["news"], 108 + 162 + 1, clock_.Now()), 3u);
  EXPECT_EQ(usage_.WarmUpDays(pools_.by_name["spare"], 1000, clock_.Now()), std::nullopt);
}

TEST_F(SourceSelectorTest, ANewAddressGoesFirstAndOverflowTakesAWarmOne) {
  addresses()[0].warm_up = WarmUpSettings{48, 50, 1000};
  for (const char* expected : {kNew, kNew, kSecond, kSecond}) EXPECT_EQ(Attempt(0), expected);
  request_.receiver = "other.test";
  EXPECT_EQ(Attempt(1), kNew);
}

TEST_F(SourceSelectorTest, AConfiguredRateHoldsForAllNodesTogether) {
  addresses().pop_back();
  request_.rate = RateLimit{20, absl::Minutes(1)};
  const uint64_t sent = Send(absl::Minutes(10), absl::Seconds(1));
  EXPECT_LE(sent, 200 + kTestNodes);
  EXPECT_GE(sent, 188u);  // Asking only once a second loses some tokens to the full bucket.
}

TEST_F(SourceSelectorTest, AnotherNodeBeginsWithTheRecordedRate) {
  addresses().pop_back();
  const Source source = nodes_[0]->Choose(pools_, request_, {}, {}).source;
  judged_ =
      nodes_[0]->Judge(pools_, source, {}, SourceVerdict::kThrottled, "", {4, 8, true, "slower"});
  queue::CountSourceOutcome(judged_.use, false, groups_[0]);
  queue::ReceiverLimits limits(absl::Seconds(5));
  const queue::Receiver receiver{"mx", "mx"};
  const SourceSelector::Adaptive adaptive{limits, receiver};
  EXPECT_TRUE(nodes_[1]->Choose(pools_, request_, {}, {}, &adaptive).source.ip);
  EXPECT_EQ(limits.ThrottleOf("mx", kNew).rate, 4);
}

TEST_F(SourceSelectorTest, OnlyALastingBacklogUsesTheAddressOfAnotherNode) {
  request_.pool = "";
  queue::ReceiverLimits limits(absl::Seconds(5));
  limits.SetPeerUsage(kNew, {});
  const queue::Receiver receiver{"mx", "mx"};
  const SourceSelector::Adaptive adaptive{limits, receiver};
  for (const uint32_t slot : {0, 1, 2, 3, 4}) limits.Begin(receiver, "", {slot, "mx"}, {});
  for (int second = 0; second <= 2; ++second) {
    limits.Advance(absl::Seconds(second));
    limits.OnBacklog("mx");
    const SourceSelector::Choice choice = nodes_[0]->Choose(pools_, request_, {}, {}, &adaptive);
    EXPECT_EQ(choice.waits_for_receiver, second < 2);
    EXPECT_EQ(choice.source.ip == TestIp(kSecond), second == 2);
  }
}

TEST_F(SourceSelectorTest, RetriesKeepTheirAddressUnlessItIsRefused) {
  const std::string first = Attempt(0, SourceVerdict::kNeutral);
  EXPECT_FALSE(judged_.retry_at_once);
  for (const size_t node : {0, 1, 2}) EXPECT_EQ(Attempt(node, SourceVerdict::kNeutral), first);
  EXPECT_EQ(Attempt(0, SourceVerdict::kBlocked), first);
  EXPECT_TRUE(judged_.retry_at_once && judged_.keep_queued);
  EXPECT_NE(Attempt(1, SourceVerdict::kBlocked), first);
  EXPECT_FALSE(judged_.retry_at_once || judged_.keep_queued);
}

TEST_F(SourceSelectorTest, ABlockIsNotFinalWhileAnotherAddressWasOnlyDeferred) {
  Attempt(0, SourceVerdict::kDeferred);
  Attempt(0, SourceVerdict::kBlocked);
  EXPECT_FALSE(judged_.retry_at_once);
  EXPECT_TRUE(judged_.keep_queued);
}

TEST_F(SourceSelectorTest, ThePauseOfADeferredAddressGrows) {
  addresses().pop_back();
  request_.backoff_grows = true;
  int attempts = 0;
  for (int i = 0; i < 360; ++i, clock_.Advance(absl::Seconds(10)))
    attempts += !Attempt(0, SourceVerdict::kDeferred).empty();
  EXPECT_GE(attempts, 8);
  EXPECT_LE(attempts, 10);
}

TEST_F(SourceSelectorTest, OnlyAddressesWithOneHolderAreUsed) {
  EXPECT_EQ((std::set{Attempt(2), Attempt(2)}), (std::set<std::string>{kNew, kSecond}));
  claims_->pooled[TestIp(kNew)].push_back({NodeId(3), "", false});
  EXPECT_EQ((std::set{Attempt(2), Attempt(2)}), std::set<std::string>{kSecond});
  claims_->pooled.erase(TestIp(kSecond));
  EXPECT_EQ(Attempt(0), "");
  EXPECT_EQ(why_, "no node holds an address of pool news");
  pools_.by_name["news"].fallback = "spare";
  EXPECT_EQ(Attempt(0), kSpare);
  claims_->complete = false;
  EXPECT_EQ(Attempt(0), "");
}

TEST_F(SourceSelectorTest, WithoutAPoolTheNodesOwnAddressGoesFirst) {
  request_.pool = "";
  for (int i = 0; i < 3; ++i) EXPECT_EQ(Attempt(1), kSecond);
  EXPECT_EQ(Attempt(1, SourceVerdict::kDeferred), kSecond);
  EXPECT_TRUE(judged_.retry_at_once);
  EXPECT_NE(Attempt(1), kSecond);
}

TEST_F(SourceSelectorTest, NewRowsDeleteIdleOnes) {
  command::SourceUse use;
  use.set_address(kNew);
  use.set_chosen_us(absl::ToUnixMicros(clock_.Now()));
  use.set_receiver("b.test");
  queue::CountSourceIntent(use, groups_[0]);
  use.set_chosen_us(absl::ToUnixMicros(clock_.Now() + queue::kSourceRowLifetime) + 1);
  use.set_receiver("a.test");
  queue::CountSourceIntent(use, groups_[0]);
  EXPECT_FALSE(groups_[0].Get(queue::SourceKey({kNew, "b.test"})).has_value());
  EXPECT_TRUE(groups_[0].Get(queue::SourceKey({kNew, "a.test"})).has_value());
}

}  // namespace
}  // namespace holdfast::node
