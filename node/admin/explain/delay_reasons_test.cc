#include "node/admin/explain/delay_reasons.h"

#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/context.h"
#include "node/config/config_reader.h"
#include "node/outbound/limits/destination_limits.h"
#include "node/replication/control/policy.h"
#include "node/replication/env/test_env.h"
#include "node/replication/groups/fake_groups.h"
#include "node/replication/peers/fake_peers.h"

namespace holdfast::node {
namespace {

// A single node, with mail for a.test and b.test through one next hop.
class HeldUpTest : public ::testing::Test {
 protected:
  HeldUpTest() {
    clock_.Advance(absl::Seconds(100));
    SetPolicy("");
  }

  void SetPolicy(const std::string& text) {
    auto read = ReadPolicy("routes { destination: '*' next_hop: '[192.0.2.1]:2525' }" + text);
    ASSERT_TRUE(read.ok()) << read.ProblemText("policy");
    policy_.Publish(std::make_shared<const PolicySnapshot>(1, std::move(read.settings)));
  }

  std::optional<uint32_t> Begin(const std::string& destination, uint32_t asker = 1) {
    const queue::LimitKey key = queue::LimitKey::Destination(destination);
    shares_.permits().Advance(clock_.SinceBoot());
    return shares_.permits().Take(asker, key, LimitsOf(*policy_.Current(), destination), 1);
  }

  void BackOffFromTheNextHop() {
    const auto hop = shares_.next_hops().For(*policy_.Current(), "a.test");
    ASSERT_TRUE(hop);
    for (int i = 0; i < 3; ++i) {
      shares_.permits().Advance(clock_.SinceBoot());
      const auto slot = shares_.permits().Take(1, hop->key, hop->limits, 1);
      ASSERT_TRUE(slot);
      shares_.permits().Tell(hop->key, *slot,
                             {queue::AttemptFinding::Kind::kUnreachable, "refused"}, 0);
      shares_.permits().GiveBack(hop->key, *slot);
    }
  }

  // The reason for the delay of `units` messages for the destination that are due after `due`.
  std::string Held(const std::string& destination, uint64_t units, absl::Duration due = {}) {
    const std::map<std::string, ReadyMail> ready{{destination, {units, clock_.Now() + due}}};
    const Waits waits = HeldUp(ready, shares_, clock_);
    return waits.empty() ? "" : waits.at(destination).waits_for;
  }

  ManualClock clock_{absl::UnixEpoch()};
  ManualContext apply_;
  PolicyHolder policy_;
  FakeGroups groups_;
  FakePeers nobody_;
  ShareExchange shares_{{TestEnv(groups_, nobody_, policy_, apply_, clock_), nullptr, nullptr},
                        {.self = NodeId{1}, .boot_id = 1, .queue_groups = 12}};
};

TEST_F(HeldUpTest, MailThatIsUnderWayDoesNotWaitForTheLimitThatItUsesUp) {
  SetPolicy("destinations { destination: 'a.test' message_rate: '1/10s' }");
  EXPECT_EQ(Held("a.test", 1), "");
  const std::optional<uint32_t> slot = Begin("a.test");
  ASSERT_TRUE(slot);
  EXPECT_EQ(Held("a.test", 1), "");
  EXPECT_EQ(Held("a.test", 2), "the rate limit of a.test");
  shares_.permits().GiveBack(queue::LimitKey::Destination("a.test"), *slot);
  EXPECT_EQ(Held("a.test", 1), "the rate limit of a.test");
  clock_.Advance(absl::Seconds(11));
  EXPECT_EQ(Held("a.test", 1), "");
}

TEST_F(HeldUpTest, ANextHopThatRestsHoldsUpAllBehindIt) {
  BackOffFromTheNextHop();
  const Waits waits =
      WaitsFor({{"a.test", {"a.test", {}}}, {"b.test", {"b.test", {}}}}, shares_, clock_);
  ASSERT_EQ(waits.size(), 2u);
  EXPECT_EQ(waits.at("b.test").waits_for, "next hop 192.0.2.1:2525: refused");
  EXPECT_EQ(Held("b.test", 1), "next hop 192.0.2.1:2525: refused");
  EXPECT_EQ(Held("b.test", 1, absl::Hours(1)), "") << "its own time comes later";
  EXPECT_EQ(Held("b.test", 0), "") << "there is none";
}

TEST_F(HeldUpTest, ALimitThatIsFullyUsedHoldsUpNothingByItself) {
  SetPolicy("destinations { destination: 'a.test' connections_max: 1 }");
  ASSERT_TRUE(Begin("a.test"));
  ASSERT_EQ(shares_.Views(10).size(), 1u);
  EXPECT_FALSE(HoldsUpAnything(shares_.Views(10)[0]));
  EXPECT_FALSE(Begin("a.test", 2));
  EXPECT_TRUE(HoldsUpAnything(shares_.Views(10)[0]));
  EXPECT_EQ(Held("a.test", 2), "the connection limit of a.test (destinations.connections_max: 1)");
}

}  // namespace
}  // namespace holdfast::node
