#include <gtest/gtest.h>

#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>

#include "node/outbound/limits/share_coordinator.h"
#include "node/outbound/limits/share_holder.h"

namespace holdfast::node {
namespace {

constexpr NodeId kA{1};
constexpr NodeId kB{2};
constexpr NodeId kC{3};
const queue::LimitKey kSharedKey = queue::LimitKey::Destination("a.test");

queue::DestinationLimits Limits(uint32_t connections, uint32_t messages = 0) {
  queue::DestinationLimits limits;
  limits.concurrency_max = connections;
  limits.rate_messages = messages;
  return limits;
}

// A coordinator of three voters, past its first lifetime unless told otherwise, and what it says.
class ShareHarness {
 public:
  explicit ShareHarness(uint32_t limit, absl::Duration since = -absl::Hours(1))
      : limits(Limits(limit)), coordinator(7, since, options) {
    coordinator.SetVoters({{kA}, {kB}, {kC}}, absl::ZeroDuration());
  }

  // Asks as a node that heard of the last grant; returns the connections granted.
  double Ask(NodeId node, double wanted, uint32_t open = 0) {
    Said& said = said_[node];
    ShareAsk ask{kSharedKey, said.term, said.grant, {said.keeps, 0}, {wanted, 0}, open, waits};
    ask.bulk.connections = bulk[node];
    EXPECT_TRUE(coordinator.Begin(node, 1, ++said.sequence));
    const std::optional<ShareGrant> grant = coordinator.OnAsk(node, ask, limits, now);
    EXPECT_TRUE(grant);
    if (!lost) said = {grant->term, grant->grant, grant->share.connections, said.sequence};
    return grant->share.connections;
  }
  // It keeps to so much, by a grant of somebody else.
  void Keeps(NodeId node, double connections) { said_[node] = {6, 99, connections, 0}; }

  queue::DestinationLimits limits;
  ShareOptions options;
  ShareCoordinator coordinator;
  absl::Duration now = absl::Seconds(1000);
  bool lost = false;  // Answers don't arrive.
  absl::Duration waits;
  std::map<NodeId, double> bulk;  // The part of what a node wants that is for bulk mail.

 private:
  struct Said {
    uint64_t term = 0;
    uint64_t grant = 0;
    double keeps = 1;
    uint64_t sequence = 0;
  };
  std::map<NodeId, Said> said_;
};

TEST(SharePriorityTest, BulkMailGetsWhatOtherMailLeavesAndATenthAtLeast) {
  for (const auto& [wanted, share, bulk_share] :
       {std::tuple(70.0, 70.0, 22.0), std::tuple(100.0, 75.0, 17.0), std::tuple(0.0, 8.0, 84.0)}) {
    ShareHarness harness(100);
    harness.bulk[kA] = 100;
    for (int round = 0; round < 4; ++round) {
      harness.Ask(kA, 100);
      harness.Ask(kB, wanted);
    }
    // Eight are set aside for the third node, and each node has eight without asking.
    EXPECT_EQ(harness.Ask(kB, wanted), share);
    EXPECT_EQ(harness.Ask(kA, 100), bulk_share);
  }
}

TEST(ShareAmountsTest, FloorAndFree) {
  EXPECT_EQ(FloorOf(Limits(20, 30), 3), (queue::Allowance{6, 10}));
  EXPECT_EQ(FreeOf(Limits(20, 30), 3), (queue::Allowance{1, 0.2}));
  EXPECT_EQ(FreeOf(Limits(100), 3).connections, 8);
  EXPECT_EQ(FloorOf(Limits(2), 3).connections, 1);
  EXPECT_EQ(FreeOf(Limits(2), 3).connections, 0);
}

TEST(ShareAmountsTest, EveryGroupCoordinatesSomething) {
  std::set<GroupId> groups;
  for (int i = 0; i < 200; ++i) {
    groups.insert(CoordinatorGroup(queue::LimitKey::Destination("d" + std::to_string(i)), 12));
  }
  EXPECT_EQ(groups.size(), 12u);
  EXPECT_EQ(*groups.begin(), GroupId{1});
  EXPECT_EQ(CoordinatorGroup(kSharedKey, 12), CoordinatorGroup(kSharedKey, 12));
}

TEST(ShareCoordinatorTest, WhoIsAloneGetsAllButWhatOthersUseWithoutAsking) {
  ShareHarness harness(20);
  EXPECT_EQ(harness.Ask(kA, 50), 18);
  EXPECT_EQ(harness.Ask(kA, 3), 3);
}

TEST(ShareCoordinatorTest, ASilentNodeKeepsItsFloorUnlessItLeadsNothing) {
  ShareHarness harness(20);
  harness.coordinator.SetVoters({{kA}, {kB, Presence::kSilent}, {kC, Presence::kGone}},
                                harness.now);
  EXPECT_EQ(harness.Ask(kA, 50), 13);
  // Back, it may be using its floor still, and has not come to say so.
  harness.coordinator.SetVoters({{kA}, {kB}, {kC}}, harness.now);
  EXPECT_EQ(harness.Ask(kA, 50), 13);
  EXPECT_EQ(harness.Ask(kB, 2), 2);
  EXPECT_EQ(harness.Ask(kA, 50), 17);
}

TEST(ShareCoordinatorTest, AShareTakenBackCountsUntilItsNodeSaysSo) {
  ShareHarness harness(20);
  EXPECT_EQ(harness.Ask(kA, 20), 18);
  EXPECT_EQ(harness.Ask(kB, 20), 1);
  EXPECT_EQ(harness.Ask(kA, 20), 10);  // 19 for two; it has not said that it keeps to that.
  EXPECT_EQ(harness.Ask(kB, 20), 1);
  EXPECT_EQ(harness.Ask(kA, 20, 15), 10);  // It does, but has connections open.
  EXPECT_EQ(harness.Ask(kB, 20), 4);
  EXPECT_EQ(harness.Ask(kA, 20, 10), 10);
  EXPECT_EQ(harness.Ask(kB, 20), 9);
}

TEST(ShareCoordinatorTest, ALostAnswerCountsAsBoth) {
  ShareHarness harness(20);
  EXPECT_EQ(harness.Ask(kA, 20), 18);
  EXPECT_EQ(harness.Ask(kB, 20), 1);
  harness.lost = true;
  EXPECT_EQ(harness.Ask(kA, 20), 10);
  EXPECT_EQ(harness.Ask(kA, 20), 10);
  EXPECT_EQ(harness.Ask(kB, 20), 1);
  harness.now += harness.options.lifetime;
  EXPECT_EQ(harness.Ask(kB, 20), 1);  // Its connections may still be open.
  harness.now += harness.options.lifetime;
  EXPECT_EQ(harness.Ask(kB, 20), 13);  // It may have gone to its floor.
  harness.coordinator.SetVoters({{kA, Presence::kGone}, {kB}, {kC}}, harness.now);
  EXPECT_EQ(harness.Ask(kB, 20), 18);
}

// Cut off from its coordinator it opens no more than its floor, but ends nothing that it has begun.
TEST(ShareCoordinatorTest, ConnectionsOutlastTheShareOfASilentNode) {
  ShareHarness harness(20);
  EXPECT_EQ(harness.Ask(kA, 20), 18);
  EXPECT_EQ(harness.Ask(kA, 20, 18), 18);
  harness.coordinator.SetVoters({{kA, Presence::kSilent}, {kB}, {kC}}, harness.now);
  harness.now += harness.options.lifetime;
  EXPECT_EQ(harness.Ask(kB, 20), 1);
  harness.now += harness.options.lifetime;
  EXPECT_EQ(harness.Ask(kB, 20), 13);
}

// It is dead, or without a majority, and then its attempts end.
TEST(ShareCoordinatorTest, ConnectionsOfANodeThatLeadsNothingEndSooner) {
  ShareHarness harness(20);
  EXPECT_EQ(harness.Ask(kA, 20), 18);
  harness.coordinator.SetVoters({{kA, Presence::kGone}, {kB}, {kC}}, harness.now);
  harness.now += harness.options.lifetime;
  EXPECT_EQ(harness.Ask(kB, 20), 1);
  harness.now += harness.options.notice;
  EXPECT_EQ(harness.Ask(kB, 20), 18);
}

// One question came through after a long time. Before the next one it uses its floor, unless this
// answer reaches it.
TEST(ShareCoordinatorTest, WhoHasWaitedForLongMayGoToItsFloor) {
  ShareHarness harness(20);
  EXPECT_EQ(harness.Ask(kA, 2), 2);
  EXPECT_EQ(harness.Ask(kA, 2), 2);
  harness.waits = absl::Seconds(9);
  EXPECT_EQ(harness.Ask(kA, 2), 2);
  harness.waits = absl::Seconds(1);
  EXPECT_EQ(harness.Ask(kB, 20), 13);
  EXPECT_EQ(harness.Ask(kA, 2), 2);
  EXPECT_EQ(harness.Ask(kB, 20), 17);
}

// It is heard, but its questions, or the answers, don't arrive.
TEST(ShareCoordinatorTest, WhoAsksInVainMayBeAtItsFloor) {
  ShareHarness harness(20);
  EXPECT_EQ(harness.Ask(kA, 20), 18);
  EXPECT_EQ(harness.Ask(kB, 20), 1);
  EXPECT_EQ(harness.Ask(kC, 1), 1);
  harness.now += harness.options.lifetime;
  EXPECT_EQ(harness.Ask(kA, 20), 13);  // 6 for B, 1 for C, which wanted no more.
  EXPECT_EQ(harness.Ask(kB, 1), 1);
  EXPECT_EQ(harness.Ask(kA, 20), 18);
}

// Its beats come through long before its questions do.
TEST(ShareCoordinatorTest, WhoWasSilentKeepsItsFloorUntilItAsks) {
  ShareHarness harness(20);
  harness.coordinator.SetVoters({{kA}, {kB, Presence::kSilent}, {kC}}, harness.now);
  harness.coordinator.SetVoters({{kA}, {kB}, {kC}}, harness.now);
  harness.now += 2 * harness.options.notice;
  EXPECT_EQ(harness.Ask(kA, 20), 13);
  EXPECT_EQ(harness.Ask(kB, 1), 1);
  EXPECT_EQ(harness.Ask(kA, 20), 18);
}

// Its questions come through, and no answer to them: between two of them it goes to its floor.
TEST(ShareCoordinatorTest, WhoHearsNoAnswersMayGoToItsFloor) {
  ShareHarness harness(20);
  EXPECT_EQ(harness.Ask(kA, 2), 2);
  EXPECT_EQ(harness.Ask(kB, 20), 17);
  harness.lost = true;
  EXPECT_EQ(harness.Ask(kA, 2), 2);
  harness.now += harness.options.notice;
  harness.waits = harness.options.notice;
  EXPECT_EQ(harness.Ask(kA, 2), 2);
  harness.lost = false;
  harness.waits = {};
  EXPECT_EQ(harness.Ask(kB, 20), 13);
  EXPECT_EQ(harness.Ask(kA, 2), 2);
  EXPECT_EQ(harness.Ask(kA, 2), 2);
  EXPECT_EQ(harness.Ask(kB, 20), 17);
}

TEST(ShareCoordinatorTest, ANewCoordinatorGrantsNothingNewForALifetime) {
  ShareHarness harness(20, absl::Seconds(998));
  harness.Keeps(kA, 15);
  EXPECT_EQ(harness.Ask(kA, 20), 15);
  EXPECT_EQ(harness.Ask(kB, 20), 1);
  harness.now += absl::Seconds(3);
  EXPECT_EQ(harness.Ask(kB, 20), 1);
  harness.now += absl::Seconds(2);
  EXPECT_EQ(harness.Ask(kA, 20, 15), 10);
  EXPECT_EQ(harness.Ask(kA, 20, 10), 10);
  EXPECT_EQ(harness.Ask(kB, 20), 9);
}

TEST(ShareCoordinatorTest, ANewCoordinatorNeedNotWaitOnceAllKeepToItsGrants) {
  ShareHarness harness(20, absl::Seconds(1000));
  for (const NodeId node : {kA, kB, kC}) EXPECT_EQ(harness.Ask(node, 20), 1);
  EXPECT_EQ(harness.Ask(kA, 20), 1);
  EXPECT_EQ(harness.Ask(kB, 20), 1);  // C may still be given what an earlier one granted it.
  EXPECT_EQ(harness.Ask(kC, 20), 6);
  EXPECT_EQ(harness.Ask(kA, 20), 7);
}

// Nobody knows what a silent node was granted before, and what it has open.
TEST(ShareCoordinatorTest, WithASilentNodeANewCoordinatorWaitsForLonger) {
  ShareHarness harness(20, absl::Seconds(1000));
  harness.coordinator.SetVoters({{kA, Presence::kSilent}, {kB}, {kC}}, harness.now);
  harness.now += harness.options.lifetime;
  EXPECT_EQ(harness.Ask(kB, 20), 1);
  harness.now += harness.options.lifetime;
  EXPECT_EQ(harness.Ask(kB, 20), 13);
}

TEST(ShareCoordinatorTest, NobodyGetsMoreThanItWants) {
  ShareHarness harness(20);
  harness.Ask(kA, 2);
  harness.Ask(kB, 5);
  EXPECT_EQ(harness.Ask(kC, 50), 13);
  EXPECT_EQ(harness.Ask(kA, 2), 2);
  EXPECT_EQ(harness.Ask(kB, 5), 5);
}

TEST(ShareCoordinatorTest, TooFewForAllGoAround) {
  ShareHarness harness(1);
  std::set<NodeId> had;
  for (int second = 0; second < 120; ++second) {
    double granted = 0;
    for (const NodeId node : {kA, kB, kC}) {
      if (const double one = harness.Ask(node, 3); one > 0) {
        granted += one;
        had.insert(node);
      }
    }
    EXPECT_LE(granted, 1);
    harness.now += absl::Seconds(1);
  }
  EXPECT_EQ(had.size(), 3u);
}

TEST(ShareCoordinatorTest, OldAsksAndLivesArePassedOver) {
  ShareHarness harness(20);
  EXPECT_TRUE(harness.coordinator.Begin(kA, 5, 3));
  EXPECT_FALSE(harness.coordinator.Begin(kA, 5, 3));
  EXPECT_FALSE(harness.coordinator.Begin(kA, 5, 2));
  EXPECT_TRUE(harness.coordinator.Begin(kA, 6, 1));
  const ShareAsk ask{kSharedKey, 0, 0, {1, 0}, {20, 0}, 0};
  ASSERT_TRUE(harness.coordinator.OnAsk(kA, ask, harness.limits, harness.now));
  EXPECT_TRUE(harness.coordinator.Begin(kA, 7, 1));
  EXPECT_EQ(harness.Ask(kB, 20), 18);  // The former life's grant is void.
}

TEST(ShareCoordinatorTest, PlacesAreBoundedAndForgotten) {
  ShareOptions options;
  options.places_max = 2;
  ShareCoordinator coordinator(7, -absl::Hours(1), options);
  coordinator.SetVoters({{kA}, {kB}, {kC}}, absl::ZeroDuration());
  const auto ask = [&](const std::string& name, absl::Duration now) {
    const ShareAsk one{queue::LimitKey::Destination(name), 0, 0, {1, 0}, {20, 0}, 0};
    return coordinator.OnAsk(kA, one, Limits(20), now).has_value();
  };
  EXPECT_TRUE(ask("a", absl::Seconds(1)));
  EXPECT_TRUE(ask("b", absl::Seconds(5)));
  EXPECT_FALSE(ask("c", absl::Seconds(6)));
  EXPECT_TRUE(ask("a", absl::Seconds(6)));
  coordinator.Sweep(absl::Seconds(28));
  EXPECT_EQ(coordinator.places(), 2u);
  coordinator.Sweep(absl::Seconds(29));
  EXPECT_EQ(coordinator.places(), 1u);
}

class HolderTest : public ::testing::Test {
 protected:
  HolderTest() : holder_(ShareOptions()) { holder_.SetVoters(3); }
  double Allowed() const { return holder_.Allowed(kSharedKey, limits_).connections; }
  std::optional<ShareAsk> Ask(double wanted, uint32_t open = 0) {
    return holder_.Ask(kSharedKey, limits_, {open, {wanted, 0}});
  }
  void At(double second) { holder_.Advance(absl::Seconds(second)); }

  const queue::DestinationLimits limits_ = Limits(20);
  ShareHolder holder_;
};

TEST_F(HolderTest, AloneItHasAll) {
  holder_.SetVoters(1);
  EXPECT_EQ(Allowed(), 20);
  EXPECT_FALSE(Ask(50));
}

TEST_F(HolderTest, LittleCostsNoQuestion) {
  EXPECT_EQ(Allowed(), 1);
  EXPECT_FALSE(Ask(1, 1));
  EXPECT_TRUE(Ask(2, 1));
  EXPECT_EQ(Allowed(), 1);
}

// And for less long than its coordinator counts it.
TEST_F(HolderTest, AGrantCountsFromTheQuestionOn) {
  ASSERT_TRUE(Ask(20));
  At(1);
  holder_.OnGrant(absl::Seconds(0), {kSharedKey, 7, 1, {15, 0}});
  EXPECT_EQ(Allowed(), 15);
  EXPECT_EQ(holder_.grants(), 1u);
  At(4.7);
  EXPECT_EQ(Allowed(), 15);
  ASSERT_TRUE(Ask(20));
  At(4.8);
  EXPECT_EQ(Allowed(), 6);
}

TEST_F(HolderTest, LessThanTheFloorIsKeptUntilEverybodyKnows) {
  ASSERT_TRUE(Ask(20));
  holder_.OnGrant(absl::Seconds(0), {kSharedKey, 7, 1, {3, 0}});
  At(5);
  ASSERT_TRUE(Ask(20));
  At(6);
  EXPECT_EQ(Allowed(), 3);
  ASSERT_TRUE(Ask(20));
  At(11.2);
  EXPECT_EQ(Allowed(), 3);
  At(11.25);
  EXPECT_EQ(Allowed(), 6);
}

TEST_F(HolderTest, WithoutAnyAnswerItUsesItsFloor) {
  ASSERT_TRUE(Ask(20));
  At(4);
  ASSERT_TRUE(Ask(20));
  At(8);
  ASSERT_TRUE(Ask(20));
  At(11.2);
  EXPECT_EQ(Allowed(), 1);
  At(11.25);
  EXPECT_EQ(Allowed(), 6);
  EXPECT_EQ(Ask(20)->enforced.connections, 6);
}

// It asked, and then wanted nothing for long: nobody has been silent, so nobody has set its floor
// aside.
TEST_F(HolderTest, WhoStoppedAskingStartsAnew) {
  ASSERT_TRUE(Ask(20));
  At(5);
  ASSERT_TRUE(Ask(20));
  At(12);
  EXPECT_EQ(Allowed(), 1);
  ASSERT_TRUE(Ask(20));
  EXPECT_EQ(Allowed(), 1);
  holder_.OnGrant(absl::Seconds(12), {kSharedKey, 7, 1, {15, 0}});
  At(18);
  holder_.Sweep();
  EXPECT_EQ(Allowed(), 1);
}

TEST_F(HolderTest, OlderGrantsAndTermsArePassedOver) {
  ASSERT_TRUE(Ask(20));
  holder_.OnGrant(absl::Seconds(0), {kSharedKey, 7, 5, {10, 0}});
  holder_.OnGrant(absl::Seconds(0), {kSharedKey, 7, 4, {11, 0}});
  holder_.OnGrant(absl::Seconds(0), {kSharedKey, 6, 9, {12, 0}});
  EXPECT_EQ(Allowed(), 10);
  holder_.OnGrant(absl::Seconds(0), {kSharedKey, 8, 1, {13, 0}});
  EXPECT_EQ(Allowed(), 13);
}

TEST_F(HolderTest, WhoWantsLittleGivesItsShareBack) {
  ASSERT_TRUE(Ask(20));
  holder_.OnGrant(absl::Seconds(0), {kSharedKey, 7, 1, {15, 0}});
  At(1);
  const std::optional<ShareAsk> ask = Ask(1, 1);
  ASSERT_TRUE(ask);
  EXPECT_EQ(ask->wanted.connections, 1);
  holder_.OnGrant(absl::Seconds(1), {kSharedKey, 7, 2, {1, 0}});
  EXPECT_FALSE(Ask(1, 1));
  EXPECT_EQ(Allowed(), 1);
  EXPECT_EQ(holder_.grants(), 0u);
}

}  // namespace
}  // namespace holdfast::node
