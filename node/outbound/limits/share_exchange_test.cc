#include "node/outbound/limits/share_exchange.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/random.h"
#include "base/text.h"
#include "node/config/config_reader.h"
#include "node/outbound/limits/destination_limits.h"
#include "node/replication/env/test_env.h"
#include "node/replication/groups/fake_groups.h"
#include "node/replication/peers/fake_peers.h"

namespace holdfast::node {
namespace {

constexpr uint32_t kGroups = 12;
const queue::LimitKey kName = queue::LimitKey::Destination("a.test");

TEST(ShareExchangeTest, AloneANodeHasAllAndAsksNobody) {
  ManualClock clock(absl::UnixEpoch());
  ManualContext apply;
  PolicyHolder policy;
  policy.SetKnown(true);
  FakeGroups groups;
  FakePeers nobody;
  ShareExchange exchange({TestEnv(groups, nobody, policy, apply, clock), nullptr, nullptr},
                         {.self = NodeId{1}, .boot_id = 1, .queue_groups = kGroups});
  const queue::DestinationLimits limits;
  for (int i = 0; i < 30; ++i) {
    EXPECT_EQ(exchange.permits().Take(1, kName, limits, 1).has_value(), i < 20);
  }
  exchange.Tick();
  EXPECT_EQ(exchange.counts().places.load(), 1u);
  EXPECT_EQ(exchange.counts().asks.load(), 0u);
}

// Three nodes; node 1 leads all groups.
class ThreeNodes : public ::testing::Test {
 protected:
  ThreeNodes() {
    policy_.SetKnown(true);
    for (uint64_t node = 1; node <= 3; ++node) {
      groups_.push_back(std::make_unique<LedGroups>(*this, node));
      peers_.push_back(std::make_unique<Others>(*this, NodeId{node}));
      exchanges_.push_back(std::make_unique<ShareExchange>(
          ShareExchange::Parts{
              TestEnv(*groups_.back(), *peers_.back(), policy_, apply_, clock_), nullptr,
              [this](const queue::SurplusConnection&, const std::function<void()>& done) {
                ++closed_;
                done();
              }},
          ShareExchange::Options{.self = NodeId{node}, .boot_id = node, .queue_groups = kGroups}));
    }
  }

  // What one node sees of the others.
  class Others final : public FakePeers {
   public:
    Others(ThreeNodes& test, NodeId self)
        : FakePeers({NodeId{1}, NodeId{2}, NodeId{3}}), test_(test), self_(self) {}
    void Call(NodeId to, peer_call::Request request, absl::Duration /*timeout*/,
              PeerAnswer done) override {
      ++test_.calls_;
      if (test_.cut_) return done(absl::UnavailableError("cut"));
      test_.exchanges_.at(to.value() - 1)
          ->OnAsks(self_, std::move(*request.mutable_shares()), std::move(done));
    }

   private:
    ThreeNodes& test_;
    const NodeId self_;
  };

  // All led by `leader_`, as one node sees them.
  class LedGroups final : public FakeGroups {
   public:
    LedGroups(const ThreeNodes& test, uint64_t self) : test_(test), self_(self) {}
    std::optional<raft::GroupStatus> Status(GroupId group) const override {
      raft::GroupStatus status;
      status.group = group;
      status.leader = NodeId{test_.leader_};
      status.leading = self_ == test_.leader_;
      status.term = test_.leader_ + 6;
      status.voters = {NodeId{1}, NodeId{2}, NodeId{3}};
      return status;
    }
    std::vector<raft::GroupStatus> Statuses() const override {
      std::vector<raft::GroupStatus> all;
      for (uint32_t group = 0; group <= kGroups; ++group) all.push_back(*Status(GroupId{group}));
      return all;
    }

   private:
    const ThreeNodes& test_;
    const uint64_t self_;
  };

  // All nodes have just been heard.
  void Advance() {
    clock_.Advance(absl::Milliseconds(50));
    for (auto& peers : peers_) {
      for (const NodeId node : peers->peers()) peers->beat_table.Put(node, {}, clock_.SinceBoot());
    }
    for (auto& exchange : exchanges_) exchange->Tick();
  }

  // Each node takes what it can, time passes.
  void Run(absl::Duration time, std::vector<uint64_t> busy) {
    for (absl::Duration passed; passed < time; passed += absl::Milliseconds(50)) {
      Advance();
      for (const uint64_t node : busy) {
        while (exchanges_[node - 1]->permits().Take(1, kName, limits_, 30)) {
        }
      }
      apply_.RunAll();
    }
  }
  uint32_t InUse(uint64_t node) const { return exchanges_[node - 1]->permits().in_use(kName); }

  const queue::DestinationLimits limits_;
  ManualClock clock_{absl::UnixEpoch()};
  ManualContext apply_;
  PolicyHolder policy_;  // Of all three.
  uint64_t leader_ = 1;
  bool cut_ = false;
  int calls_ = 0;
  int closed_ = 0;
  std::vector<std::unique_ptr<LedGroups>> groups_;
  std::vector<std::unique_ptr<Others>> peers_;
  std::vector<std::unique_ptr<ShareExchange>> exchanges_;
};

// Nodes with a backlog start a transaction whenever they may. Each lasts for a tick.
class RateOfThreeNodes : public ThreeNodes {
 protected:
  void SetRule(const std::string& fields) {
    auto read = ReadPolicy(format("destinations {{ destination: 'a.test' {} }}", fields));
    ASSERT_TRUE(read.ok()) << read.ProblemText("policy");
    policy_.Publish(std::make_shared<const PolicySnapshot>(1, std::move(read.settings)));
    rule_ = LimitsOf(*policy_.Current(), kName);
  }

  // Returns how many each node has started.
  std::map<uint64_t, int> Send(absl::Duration time, const std::vector<uint64_t>& busy,
                               const std::vector<uint64_t>& bulk = {}) {
    std::map<uint64_t, int> started;
    for (const absl::Duration end = clock_.SinceBoot() + time; clock_.SinceBoot() < end;) {
      Advance();
      for (const auto& [node, slot] : std::exchange(running_, {})) {
        exchanges_[node - 1]->permits().GiveBack(kName, slot, true, std::ranges::count(bulk, node));
      }
      for (const uint64_t node : busy) {
        const PermitWant want{kName, rule_, 20, false, 0, std::ranges::count(bulk, node) > 0};
        while (const auto taken = exchanges_[node - 1]->permits().TakeAll(want.bulk, {&want, 1})) {
          running_.emplace_back(node, taken.slots[0]);
          starts_.push_back(clock_.SinceBoot());
          ++started[node];
        }
      }
      apply_.RunAll();
    }
    return started;
  }

  size_t MostInAPeriod() const {
    ptrdiff_t most = 0;
    for (auto first = starts_.begin(); first != starts_.end(); ++first) {
      most = std::max(most, std::ranges::lower_bound(starts_, *first + rule_.rate_period) - first);
    }
    return static_cast<size_t>(most);
  }

  // The part of the rate that these nodes get for a backlog.
  double PartOfTheRate(const std::vector<uint64_t>& busy, const std::vector<uint64_t>& bulk = {}) {
    Send(absl::Seconds(15), busy, bulk);
    const size_t first = starts_.size();
    Send(std::max(10 * rule_.rate_period, absl::Seconds(30)), busy, bulk);
    if (starts_.size() < first + 2) return 0;
    return static_cast<double>(starts_.size() - first - 1) / rule_.rate_messages /
           absl::FDivDuration(starts_.back() - starts_[first], rule_.rate_period);
  }

  using PermitWant = queue::PermitWant;
  queue::DestinationLimits rule_;
  std::vector<std::pair<uint64_t, uint32_t>> running_;
  std::vector<absl::Duration> starts_;
};

class RatesOfThreeNodes : public RateOfThreeNodes,
                          public ::testing::WithParamInterface<const char*> {};

TEST_P(RatesOfThreeNodes, NoPeriodHasMoreAndABacklogGetsNineTenths) {
  SetRule(GetParam());
  EXPECT_GE(PartOfTheRate({1, 2, 3}), 0.9);
  EXPECT_GE(PartOfTheRate({2}), 0.9);
  EXPECT_GE(PartOfTheRate({3}, {3}), 0.9);
  Random random(1);
  for (int i = 0; i < 30; ++i) {
    std::vector<uint64_t> busy = {1, 2, 3};
    std::erase_if(busy, [&random](uint64_t) { return random.OneIn(2); });
    Send(absl::Milliseconds(random.Between(50, 4000)), busy);
  }
  EXPECT_LE(MostInAPeriod(), rule_.rate_messages);
}

INSTANTIATE_TEST_SUITE_P(
    Rules, RatesOfThreeNodes,
    ::testing::Values("message_rate: '1/5s'", "message_rate: '1/5s' connections_max: 1",
                      "message_rate: '1/1s'", "message_rate: '1/1s' connections_max: 1",
                      "message_rate: '2/1s'", "message_rate: '14/1s'", "message_rate: '40/10s'",
                      "message_rate: '200/1s'", "message_rate: '1200/10s'"));

TEST_F(RateOfThreeNodes, NodesTakeTurnsAndBulkMailGetsATenth) {
  SetRule("message_rate: '1/1s'");
  for (const auto& [node, started] : Send(absl::Seconds(65), {1, 2, 3}))
    EXPECT_NEAR(started, 20, 2);
  EXPECT_NEAR(Send(absl::Seconds(105), {1, 2}, {2})[2], 10, 2);
}

TEST_F(RateOfThreeNodes, ANewCoordinatorLearnsTheLastPeriod) {
  SetRule("message_rate: '3/20s'");
  for (const uint64_t leader : {1, 2, 3}) {
    leader_ = leader;
    Send(absl::Seconds(17), {1, 2, 3});
  }
  EXPECT_EQ(MostInAPeriod(), 3u);
}

TEST_F(RateOfThreeNodes, ANodeThatGetsNoTicketsUsesItsFloor) {
  SetRule("message_rate: '30/10s'");
  cut_ = true;
  Send(absl::Seconds(15), {2});
  EXPECT_NEAR(Send(absl::Seconds(30), {2})[2], 28, 1);
}

TEST_F(ThreeNodes, OneThatIsAloneWithItsWishGetsAllButALittle) {
  Run(absl::Seconds(4), {2});
  EXPECT_EQ(InUse(2), 1u);  // The coordinator is new.
  Run(absl::Seconds(10), {2});
  EXPECT_EQ(InUse(2), 18u);
  EXPECT_EQ(exchanges_[1]->counts().grants.load(), 1u);
  EXPECT_EQ(exchanges_[0]->counts().coordinated.load(), 1u);
  const std::vector<ShareExchange::View> views = exchanges_[1]->Views(10);
  ASSERT_EQ(views.size(), 1u);
  EXPECT_EQ(views[0].allowed.connections, 18);
  EXPECT_EQ(views[0].limits.concurrency_max, 20u);
  EXPECT_EQ(views[0].running, 18u);
}

TEST_F(ThreeNodes, AllTogetherKeepTheLimit) {
  Run(absl::Seconds(20), {1, 2, 3});
  EXPECT_EQ(InUse(1) + InUse(2) + InUse(3), 20u);
  EXPECT_GE(std::min({InUse(1), InUse(2), InUse(3)}), 6u);
}

TEST_F(ThreeNodes, WhereAllAreBusyANewCoordinatorSharesSoon) {
  Run(absl::Seconds(2), {1, 2, 3});
  EXPECT_EQ(InUse(1) + InUse(2) + InUse(3), 20u);
  leader_ = 2;
  calls_ = 0;
  Run(absl::Seconds(10), {1, 2, 3});
  EXPECT_EQ(InUse(1) + InUse(2) + InUse(3), 20u);
  // Two ask it once a second, and three times more when it is new.
  EXPECT_LE(calls_, 2 * (10 + 3 + 1));
}

TEST_F(ThreeNodes, ACoordinatorWithoutTheClustersPolicyGrantsNothing) {
  policy_.SetKnown(false);
  Run(absl::Seconds(8), {2});
  EXPECT_EQ(exchanges_[1]->counts().grants.load(), 0u);
  EXPECT_LE(InUse(2), 6u) << "no more than its floor";
  policy_.SetKnown(true);
  Run(absl::Seconds(10), {2});
  EXPECT_EQ(InUse(2), 18u);
}

TEST_F(ThreeNodes, WhoWantsLittleCallsNobody) {
  const std::optional<uint32_t> slot = exchanges_[1]->permits().Take(1, kName, limits_, 1);
  ASSERT_TRUE(slot);
  Run(absl::Seconds(5), {});
  EXPECT_EQ(calls_, 0);
}

TEST_F(ThreeNodes, CutOffItUsesItsFloor) {
  cut_ = true;
  Run(absl::Seconds(8), {2});
  EXPECT_EQ(InUse(2), 1u);
  Run(absl::Seconds(4), {2});
  EXPECT_EQ(InUse(2), 6u);
}

TEST_F(ThreeNodes, AnotherCoordinatorGoesOnFromWhatTheyHave) {
  Run(absl::Seconds(14), {2});
  EXPECT_EQ(InUse(2), 18u);
  leader_ = 3;
  Run(absl::Seconds(4), {1, 2});
  EXPECT_EQ(InUse(2), 18u);
  EXPECT_EQ(InUse(1), 1u);
  for (const ShareExchange::View& view : exchanges_[1]->Views(1)) {
    EXPECT_EQ(view.allowed.connections, 18);
  }
  Run(absl::Seconds(10), {1, 2});
  EXPECT_EQ(exchanges_[1]->Views(1).at(0).allowed.connections, 9);
  EXPECT_EQ(InUse(1), 1u);  // The other's attempts go on.
}

// Fewer connections than nodes: attempts of 0.4 s on each, which leave a connection open.
class InTurns : public ThreeNodes {
 protected:
  InTurns() {
    policy_.Publish(std::make_shared<const PolicySnapshot>(
        1, ReadPolicy("limits { connections_per_destination_max: 1 }").settings));
    one_.concurrency_max = 1;
  }

  void Step(const std::vector<uint64_t>& busy) {
    Advance();
    uint32_t open = 0;
    for (const uint64_t node : busy) {
      queue::AttemptPermits& permits = exchanges_[node - 1]->permits();
      if (const auto began = began_.find(node);
          began != began_.end() && clock_.SinceBoot() >= began->second + absl::Milliseconds(400)) {
        permits.GiveBack(kName, 0);
        began_.erase(began);
      }
      if (permits.Take(1, kName, one_, 9)) began_[node] = clock_.SinceBoot();
      open += permits.DemandOf(kName).open;
      if (began_.contains(node)) ++used_[node];
    }
    EXPECT_LE(open, 1u);
    apply_.RunAll();
  }

  queue::DestinationLimits one_;
  std::map<uint64_t, absl::Duration> began_;
  std::map<uint64_t, int> used_;  // Steps.
};

TEST_F(InTurns, TheOneConnectionIsInUseNearlyAllTheTime) {
  for (int step = 0; step < 400; ++step) Step({1, 2, 3});
  used_.clear();
  for (int step = 0; step < 1200; ++step) Step({1, 2, 3});
  EXPECT_GE(used_[1] + used_[2] + used_[3], 1000);
  EXPECT_GE(std::min({used_[1], used_[2], used_[3]}), 250);
  EXPECT_GT(closed_, 0);
}

TEST_F(InTurns, WhoIsAloneWithItsWishKeepsIt) {
  for (int step = 0; step < 400; ++step) Step({2});
  used_.clear();
  for (int step = 0; step < 400; ++step) Step({2});
  EXPECT_GE(used_[2], 399);
}

}  // namespace
}  // namespace holdfast::node
