#include "node/outbound/limits/route_selector.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "node/config/config_reader.h"
#include "node/outbound/limits/pause_lookup.h"
#include "node/replication/control/pauses.h"
#include "proto/command.pb.h"

namespace holdfast::node {
namespace {

const queue::Originator kAnna{"anna@shop.test", "billing"};
const queue::Originator kBert{"bert@other.test", ""};

class RouteSelectorTest : public ::testing::Test {
 protected:
  // Publishes a policy with a route for all senders, and one for @shop.test if `by_sender`.
  void Publish(bool by_sender, std::vector<Pause> pauses = {}) {
    std::string text = "routes { destination: '*' next_hop: '[general.test]' }";
    if (by_sender) {
      text += "routes { destination: '*' sender: '@shop.test' next_hop: '[smart.test]' port: 587 }";
    }
    auto read = ReadPolicy(text);
    ASSERT_TRUE(read.ok()) << read.ProblemText("policy");
    policy_.Publish(std::make_shared<const PolicySnapshot>(
        ++version_, std::move(read.settings),
        pauses.empty() ? nullptr : std::make_shared<const Pauses>(std::move(pauses))));
  }
  Pause PauseFor(PausedMail mail) const {
    return {std::move(mail), clock_.Now(), clock_.Now() + absl::Hours(2), "full", "anna", {}};
  }
  absl::Duration WaitOf(const queue::Route& lane_route) const {
    return lane_route.limits.paused == nullptr
               ? absl::ZeroDuration()
               : lane_route.limits.paused->MayBegin(clock_.Now()) - clock_.Now();
  }

  uint64_t version_ = 0;
  PolicyHolder policy_;
  NextHops next_hops_;
  ManualClock clock_{absl::FromUnixSeconds(1'700'000'000)};
  const RouteSelector route_lookup_{policy_, next_hops_, clock_};
};

TEST_F(RouteSelectorTest, WithoutRoutesForSendersThereIsOneRoute) {
  Publish(false, {PauseFor({PausedKind::kNextHop, "general.test"})});
  EXPECT_FALSE(route_lookup_.DependsOnOriginator());
  const queue::Route lane_route = route_lookup_.Of("big.test");
  ASSERT_TRUE(lane_route.next_hop);
  EXPECT_EQ(lane_route.next_hop->host, "general.test");
  EXPECT_EQ(WaitOf(lane_route), absl::Hours(2));
}

TEST_F(RouteSelectorTest, ARouteForASenderIsAWayOfItsOwn) {
  Publish(true);
  EXPECT_TRUE(route_lookup_.DependsOnOriginator());
  EXPECT_FALSE(route_lookup_.Of("big.test").next_hop) << "nothing of it holds for all";
  EXPECT_NE(route_lookup_.LaneOf("big.test", kAnna), route_lookup_.LaneOf("big.test", kBert));
  EXPECT_EQ(route_lookup_.LaneOf("big.test", kBert), route_lookup_.LaneOf("big.test", {}));
  EXPECT_EQ(route_lookup_.Of("big.test", kAnna).next_hop->host, "smart.test:587");
  EXPECT_EQ(route_lookup_.Of("big.test", kBert).next_hop->host, "general.test");
  EXPECT_NE(route_lookup_.Of("big.test", kAnna).next_hop->line,
            route_lookup_.Of("big.test", kBert).next_hop->line);
}

TEST_F(RouteSelectorTest, APauseOfANextHopHoldsForThoseWhoseMailGoesThere) {
  Publish(true, {PauseFor({PausedKind::kNextHop, "smart.test"})});
  EXPECT_EQ(WaitOf(route_lookup_.Of("big.test")), absl::ZeroDuration());
  EXPECT_EQ(WaitOf(route_lookup_.Of("big.test", kAnna)), absl::Hours(2));
  EXPECT_EQ(WaitOf(route_lookup_.Of("big.test", kBert)), absl::ZeroDuration());
  // The pause also postpones the mail's expiry.
  const auto times = PausedTimesOf(*policy_.Current(), next_hops_, "big.test", kAnna);
  EXPECT_EQ(queue::After(times, clock_.Now(), absl::Hours(1)), clock_.Now() + absl::Hours(3));
  EXPECT_EQ(PausedTimesOf(*policy_.Current(), next_hops_, "big.test", kBert), nullptr);
}

TEST_F(RouteSelectorTest, APauseOfOneUserHoldsForNobodyElse) {
  Publish(false, {PauseFor({PausedKind::kDestination, "*", "", "billing"})});
  EXPECT_TRUE(route_lookup_.DependsOnOriginator());
  EXPECT_NE(route_lookup_.LaneOf("big.test", kAnna), route_lookup_.LaneOf("big.test", kBert));
  EXPECT_EQ(WaitOf(route_lookup_.Of("big.test", kAnna)), absl::Hours(2));
  EXPECT_EQ(WaitOf(route_lookup_.Of("big.test", kBert)), absl::ZeroDuration());
  const auto pause_of = [this](const queue::Originator* originator) {
    return PauseOf(*policy_.Current(), next_hops_, "big.test", originator, clock_.Now());
  };
  EXPECT_NE(pause_of(&kAnna), nullptr);
  EXPECT_EQ(pause_of(&kBert), nullptr);
  EXPECT_EQ(pause_of(nullptr), nullptr);
  clock_.Advance(absl::Hours(2));
  EXPECT_FALSE(route_lookup_.DependsOnOriginator()) << "all goes one way again";
}

}  // namespace
}  // namespace holdfast::node
