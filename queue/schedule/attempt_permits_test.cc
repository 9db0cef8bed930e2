#include "queue/schedule/attempt_permits.h"

#include <gtest/gtest.h>

#include <vector>

namespace holdfast::queue {
namespace {

const LimitKey kA = LimitKey::Destination("a.test");
const LimitKey kB = LimitKey::Destination("b.test");

DestinationLimits Limits(uint32_t connections, uint32_t messages = 0) {
  DestinationLimits limits;
  limits.concurrency_max = connections;
  limits.rate_messages = messages;
  return limits;
}

TEST(AttemptPermitsTest, SchedulersShareOneLimit) {
  AttemptPermits permits({}, nullptr);
  for (uint32_t asker = 1; asker <= 3; ++asker) {
    EXPECT_EQ(permits.Take(asker, kA, Limits(3), 1), asker - 1);
  }
  EXPECT_EQ(permits.Take(4, kA, Limits(3), 1), std::nullopt);
  EXPECT_EQ(permits.Take(4, kB, Limits(3), 1), 0u);
  EXPECT_EQ(permits.in_use(kA), 3u);
}

TEST(AttemptPermitsTest, ProbesExceedAConnectionLimitByOneAndAttemptsWait) {
  AttemptPermits permits({}, nullptr);
  const DestinationLimits limits = Limits(1);
  const PermitWant wants[] = {{kA, limits}};
  ASSERT_EQ(permits.Take(1, kA, limits, 1), 0u);
  EXPECT_TRUE(permits.TakeForProbe(wants, /*sends_mail=*/false));
  EXPECT_FALSE(permits.TakeForProbe(wants, /*sends_mail=*/false));
  permits.GiveBack(kA, 0);
  EXPECT_FALSE(permits.Take(1, kA, limits, 1));
  permits.GiveBackProbe(kA);
  EXPECT_TRUE(permits.Take(1, kA, limits, 1));
}

TEST(AttemptPermitsTest, AProbeThatSendsMailCountsAsAMessage) {
  AttemptPermits permits({}, nullptr);
  const DestinationLimits limits = Limits(20, 1);
  const PermitWant wants[] = {{kA, limits}};
  ASSERT_TRUE(permits.Take(1, kA, limits, 1));
  EXPECT_TRUE(permits.TakeForProbe(wants, /*sends_mail=*/true));
  EXPECT_FALSE(permits.TakeForProbe(wants, /*sends_mail=*/true));
  EXPECT_TRUE(permits.TakeForProbe(wants, /*sends_mail=*/false));
  permits.Advance(limits.rate_period * 1.1);
  EXPECT_FALSE(permits.Take(1, kA, limits, 1));
  EXPECT_TRUE(permits.TakeForProbe(wants, /*sends_mail=*/true));
}

TEST(AttemptPermitsTest, TheLowestFreeSlotIsTakenAgain) {
  AttemptPermits permits({}, nullptr);
  for (int i = 0; i < 4; ++i) permits.Take(1, kA, Limits(4), 1);
  permits.GiveBack(kA, 2);
  permits.GiveBack(kA, 1);
  EXPECT_EQ(permits.Take(1, kA, Limits(4), 1), 1u);
  EXPECT_EQ(permits.Take(1, kA, Limits(4), 1), 2u);
}

TEST(AttemptPermitsTest, ThoseWhoWaitTakeTurns) {
  std::vector<uint32_t> woken;
  AttemptPermits permits({}, nullptr, [&woken](uint32_t asker) { woken.push_back(asker); });
  ASSERT_EQ(permits.Take(1, kA, Limits(1), 9), 0u);
  EXPECT_FALSE(permits.Take(1, kA, Limits(1), 9));
  EXPECT_FALSE(permits.Take(2, kA, Limits(1), 9));
  permits.GiveBack(kA, 0);
  EXPECT_EQ(woken, std::vector<uint32_t>({1}));
  EXPECT_FALSE(permits.Take(2, kA, Limits(1), 9));  // Not its turn.
  EXPECT_TRUE(permits.Take(1, kA, Limits(1), 9));
  EXPECT_FALSE(permits.Take(1, kA, Limits(1), 9));  // Behind the other now.
  permits.GiveBack(kA, 0);
  EXPECT_EQ(woken, std::vector<uint32_t>({1, 2}));
  EXPECT_FALSE(permits.Take(1, kA, Limits(1), 9));
  EXPECT_TRUE(permits.Take(2, kA, Limits(1), 9));
}

TEST(AttemptPermitsTest, ATurnMayLastForMoreThanOnePermit) {
  AttemptPermits permits({.turn = absl::Milliseconds(50)}, nullptr);
  absl::Duration now = absl::Seconds(100);
  permits.Advance(now);
  ASSERT_TRUE(permits.Take(1, kA, Limits(1), 9));
  std::vector<uint32_t> served;
  for (int i = 0; i < 12; ++i) {
    for (uint32_t asker = 1; asker <= 3; ++asker)
      EXPECT_FALSE(permits.Take(asker, kA, Limits(1), 9));
    permits.GiveBack(kA, 0);
    permits.Advance(now += absl::Milliseconds(20));
    for (uint32_t asker = 1; asker <= 3; ++asker) {
      if (permits.Take(asker, kA, Limits(1), 9)) served.push_back(asker);
    }
  }
  // What it asked for within its turn it gets, though the turn is over by then.
  EXPECT_EQ(served, std::vector<uint32_t>({1, 1, 1, 2, 2, 2, 2, 3, 3, 3, 3, 1}));
}

TEST(AttemptPermitsTest, PermitsThatComeBackTogetherWakeOneAfterTheOther) {
  std::vector<uint32_t> woken;
  AttemptPermits permits({}, nullptr, [&woken](uint32_t asker) { woken.push_back(asker); });
  for (uint32_t i = 0; i < 2; ++i) ASSERT_EQ(permits.Take(1, kA, Limits(2), 1), i);
  for (uint32_t asker = 2; asker <= 4; ++asker) {
    EXPECT_FALSE(permits.Take(asker, kA, Limits(2), 1));
  }
  permits.GiveBack(kA, 0);
  permits.GiveBack(kA, 1);
  EXPECT_EQ(woken, std::vector<uint32_t>({2, 2}));
  // It takes one; the other permit would wait for somebody to look again.
  EXPECT_TRUE(permits.Take(2, kA, Limits(2), 1));
  EXPECT_EQ(woken, std::vector<uint32_t>({2, 2, 3}));
  EXPECT_TRUE(permits.Take(3, kA, Limits(2), 1));
  EXPECT_EQ(woken, std::vector<uint32_t>({2, 2, 3}));  // All are taken.
}

TEST(AttemptPermitsTest, WhoWaitsIsWokenWhenMoreIsAllowed) {
  Allowance allowance{1, 0};
  std::vector<uint32_t> woken;
  AttemptPermits permits(
      {}, [&allowance](const LimitKey&, const DestinationLimits&) { return allowance; },
      [&woken](uint32_t asker) { woken.push_back(asker); });
  ASSERT_TRUE(permits.Take(1, kA, Limits(9), 1));
  EXPECT_FALSE(permits.Take(2, kA, Limits(9), 1));
  EXPECT_FALSE(permits.Take(3, kA, Limits(9), 1));
  allowance.connections = 3;
  permits.OnMoreAllowed(kB);
  EXPECT_TRUE(woken.empty());
  permits.OnMoreAllowed(kA);
  EXPECT_TRUE(permits.Take(2, kA, Limits(9), 1));
  EXPECT_EQ(woken, std::vector<uint32_t>({2, 3}));
}

TEST(AttemptPermitsTest, WhoDoesNotComeAgainHoldsUpNobody) {
  AttemptPermits permits({}, nullptr);
  ASSERT_TRUE(permits.Take(1, kA, Limits(1), 1));
  EXPECT_FALSE(permits.Take(2, kA, Limits(1), 1));
  EXPECT_FALSE(permits.Take(3, kA, Limits(1), 1));
  permits.GiveBack(kA, 0);
  EXPECT_FALSE(permits.Take(3, kA, Limits(1), 1));
  permits.Forget(2);
  EXPECT_TRUE(permits.Take(3, kA, Limits(1), 1));
  EXPECT_FALSE(permits.Take(1, kA, Limits(1), 1));
  permits.GiveBack(kA, 0);
  permits.Advance(absl::Seconds(1));
  EXPECT_TRUE(permits.Take(2, kA, Limits(1), 1));  // 1 is forgotten by now.
}

TEST(AttemptPermitsTest, TheAllowanceIsWhatCounts) {
  Allowance allowance{2, 0};
  AttemptPermits permits(
      {}, [&allowance](const LimitKey&, const DestinationLimits&) { return allowance; });
  EXPECT_TRUE(permits.Take(1, kA, Limits(20), 5));
  EXPECT_FALSE(permits.TakeShortage());
  EXPECT_TRUE(permits.Take(1, kA, Limits(20), 5));
  EXPECT_FALSE(permits.Take(1, kA, Limits(20), 5));
  EXPECT_TRUE(permits.TakeShortage());
  EXPECT_EQ(permits.DemandOf(kA).wanted.connections, 7);
  EXPECT_EQ(permits.DemandOf(kA).open, 2u);
  allowance.connections = 3;
  EXPECT_TRUE(permits.Take(1, kA, Limits(20), 5));
  allowance.connections = 0;  // What runs goes on.
  EXPECT_EQ(permits.in_use(kA), 3u);
}

TEST(AttemptPermitsTest, AConnectionCountsUntilItIsCold) {
  AttemptPermits permits({.idle_lifetime = absl::Seconds(5)}, nullptr);
  ASSERT_TRUE(permits.Take(1, kA, Limits(20), 1));
  ASSERT_TRUE(permits.Take(1, kA, Limits(20), 1));
  permits.GiveBack(kA, 1);
  permits.Advance(absl::Seconds(4));
  EXPECT_EQ(permits.DemandOf(kA).open, 2u);
  permits.Advance(absl::Seconds(6));
  EXPECT_EQ(permits.DemandOf(kA).open, 1u);
}

TEST(AttemptPermitsTest, ASlotIsWarmAsLongAsItsConnectionMayBeOpen) {
  AttemptPermits permits({.idle_lifetime = absl::Seconds(5)}, nullptr);
  const DestinationLimits limits = Limits(1);
  const PermitWant want{kA, limits};
  const auto take_at = [&](int second) {
    permits.Advance(absl::Seconds(second));
    const PermitsTaken taken = permits.TakeAll(1, {&want, 1});
    permits.GiveBack(kA, 0);
    return taken.warm;
  };
  EXPECT_FALSE(take_at(0));
  EXPECT_TRUE(take_at(4));
  EXPECT_TRUE(take_at(8));
  EXPECT_FALSE(take_at(13));
}

TEST(AttemptPermitsTest, ASlotWhoseConnectionFailedIsNotWarm) {
  AttemptPermits permits({.idle_lifetime = absl::Seconds(5)}, nullptr);
  const DestinationLimits limits = Limits(1);
  const PermitWant want{kA, limits};
  const auto take_after = [&](AttemptFinding::Kind found) {
    EXPECT_TRUE(permits.TakeAll(1, {&want, 1}));
    permits.Tell(kA, 0, {found, ""}, 0);
    permits.GiveBack(kA, 0);
    const PermitsTaken taken = permits.TakeAll(1, {&want, 1});
    permits.GiveBack(kA, 0);
    return taken.warm;
  };
  EXPECT_TRUE(take_after(AttemptFinding::Kind::kAnswered));
  EXPECT_FALSE(take_after(AttemptFinding::Kind::kUnreachable));
  EXPECT_TRUE(take_after(AttemptFinding::Kind::kAnswered));
}

TEST(AttemptPermitsTest, AShareThatShrankIsFilledWithConnectionsThatAreOpen) {
  Allowance allowance{4, 0};
  AttemptPermits permits({.idle_lifetime = absl::Seconds(5)},
                         [&](const LimitKey&, const DestinationLimits&) { return allowance; });
  for (uint32_t slot = 0; slot < 4; ++slot) {
    ASSERT_EQ(permits.Take(1, kA, Limits(20), 1), slot);
  }
  permits.GiveBack(kA, 0);
  permits.Advance(absl::Seconds(4));
  permits.GiveBack(kA, 3);
  permits.Advance(absl::Seconds(6));
  allowance.connections = 3;
  // Slot 0 has no connection any more, and would need a fourth one.
  EXPECT_EQ(permits.Take(1, kA, Limits(20), 1), 3u);
  EXPECT_EQ(permits.DemandOf(kA).open, 3u);
}

TEST(AttemptPermitsTest, ARateIsSpreadOverItsPeriod) {
  AttemptPermits permits({}, nullptr);
  int taken = 0;
  for (int tenths = 0; tenths < 1200; ++tenths) {
    permits.Advance(absl::Milliseconds(100 * tenths));
    while (const auto slot = permits.Take(1, kA, Limits(20, 60), 20)) {
      permits.GiveBack(kA, *slot);
      ++taken;
    }
    if (tenths == 0) {
      EXPECT_EQ(taken, 4);
    }
  }
  EXPECT_GE(taken, 108);
  EXPECT_LE(taken, 120);
  EXPECT_EQ(permits.DemandOf(kA).wanted.messages, 60);
}

TEST(AttemptPermitsTest, WhoIsNotShortWantsALittleMoreThanGoes) {
  AttemptPermits permits({}, nullptr);
  for (int second = 0; second < 60; ++second) {
    permits.Advance(absl::Seconds(second));
    const auto slot = permits.Take(1, kA, Limits(20, 600), 1);
    ASSERT_TRUE(slot);
    permits.GiveBack(kA, *slot);
  }
  EXPECT_GT(permits.DemandOf(kA).wanted.messages, 60);
  EXPECT_LT(permits.DemandOf(kA).wanted.messages, 120);
}

TEST(AttemptPermitsTest, WhatIsIdleIsForgotten) {
  AttemptPermits permits({.places_max = 10}, nullptr);
  for (int i = 0; i < 100; ++i) {
    const LimitKey name = LimitKey::Destination("d" + std::to_string(i) + ".test");
    const auto slot = permits.Take(1, name, Limits(20), 1);
    ASSERT_TRUE(slot);
    if (i > 0) permits.GiveBack(name, *slot);
    ASSERT_LE(permits.places(), 10u);
  }
  EXPECT_EQ(permits.in_use(LimitKey::Destination("d0.test")), 1u);
  for (int second = 1; second < 10; ++second) {
    permits.Advance(absl::Seconds(second));
    permits.VisitDemands([](const auto&, const auto&, const auto&) {});
  }
  EXPECT_EQ(permits.places(), 1u);
}

TEST(AttemptPermitsTest, TwoPlacesGiveBothOrNone) {
  AttemptPermits permits({}, nullptr);
  const DestinationLimits two = Limits(2);
  const DestinationLimits one = Limits(1);
  const std::vector<PermitWant> wants = {{kA, two}, {kB, one}};
  const PermitsTaken taken = permits.TakeAll(1, wants);
  EXPECT_EQ(taken.slots, (std::vector<uint32_t>{0, 0}));
  const PermitsTaken refused = permits.TakeAll(1, wants);
  EXPECT_FALSE(refused);
  EXPECT_EQ(refused.lacking, 1u);
  EXPECT_EQ(permits.in_use(kA), 1u);
  // Who waits for one place keeps nobody from the other.
  EXPECT_TRUE(permits.Take(2, kA, two, 1));
  EXPECT_EQ(permits.WaitAt(kB, one).why, PermitWait::Why::kConnections);
}

TEST(AttemptPermitsTest, ConnectionsBeyondAShareThatShrankAreToBeClosed) {
  Allowance allowance{3, 0};
  AttemptPermits permits({.idle_lifetime = absl::Seconds(10)},
                         [&](const LimitKey&, const DestinationLimits&) { return allowance; });
  for (int i = 0; i < 3; ++i) ASSERT_TRUE(permits.Take(1, kA, Limits(3), 3));
  permits.GiveBack(kA, 0);
  permits.GiveBack(kA, 2);
  std::vector<SurplusConnection> surplus;
  permits.AddSurplus(kA, &surplus);
  EXPECT_TRUE(surplus.empty());
  allowance.connections = 1;
  permits.AddSurplus(kA, &surplus);
  permits.AddSurplus(kA, &surplus);  // Told once.
  ASSERT_EQ(surplus.size(), 2u);
  EXPECT_EQ(permits.DemandOf(kA).open, 3u);
  for (const SurplusConnection& one : surplus) permits.OnClosed(one);
  EXPECT_EQ(permits.DemandOf(kA).open, 1u);
}

// --- behind others ---

class BehindTest : public testing::Test {
 protected:
  BehindTest() : permits_({.behind_within = absl::Milliseconds(500)}, nullptr) {}

  PermitsTaken Take(const std::vector<PermitWant>& wants, uint32_t asker = 1) {
    return permits_.TakeAll(asker, wants);
  }
  // Lets `count` attempts come and go, so that their connections are open.
  void Warm(const std::vector<PermitWant>& wants, uint32_t count) {
    for (uint32_t i = 0; i < count; ++i) ASSERT_TRUE(Take(wants));
    for (const PermitWant& want : wants) {
      for (uint32_t slot = 0; slot < count; ++slot) permits_.GiveBack(want.key, slot);
    }
  }

  const DestinationLimits two_ = Limits(2);
  const DestinationLimits many_ = Limits(20);
  AttemptPermits permits_;
};

TEST_F(BehindTest, AConnectionInUseTakesOneMore) {
  const std::vector<PermitWant> wants = {{kA, two_}};
  EXPECT_FALSE(Take(wants).behind);
  EXPECT_FALSE(Take(wants).behind);
  EXPECT_FALSE(Take(wants)) << "behind those that have yet to connect";
  permits_.GiveBack(kA, 0);
  EXPECT_FALSE(Take(wants).behind);
  const PermitsTaken behind = Take(wants);
  EXPECT_TRUE(behind.behind && behind.warm);
  EXPECT_EQ(behind.slots, std::vector<uint32_t>{0});
  EXPECT_FALSE(Take(wants));
  EXPECT_EQ(permits_.in_use(kA), 2u);
  // The one behind has the connection now, and is followed in turn.
  permits_.GiveBack(kA, 0);
  EXPECT_EQ(permits_.in_use(kA), 2u);
  EXPECT_EQ(Take(wants).slots, std::vector<uint32_t>{0});
  permits_.GiveBack(kA, 0);
  permits_.GiveBack(kA, 0);
  EXPECT_EQ(permits_.in_use(kA), 1u);
}

TEST_F(BehindTest, NobodyWaitsBehindWhatTakesLong) {
  const DestinationLimits one = Limits(1);
  const std::vector<PermitWant> want = {{kA, one}};
  Warm(want, 1);
  ASSERT_TRUE(Take(want));
  permits_.Advance(absl::Milliseconds(600));
  EXPECT_FALSE(Take(want));
  permits_.GiveBack(kA, 0);
  ASSERT_TRUE(Take(want));
  ASSERT_TRUE(Take(want).behind);
  permits_.Advance(absl::Milliseconds(1200));
  // It gave up: the other one is no quicker for that.
  permits_.GiveBack(kA, 0, /*used=*/false);
  EXPECT_FALSE(Take(want));
  permits_.AllowBehind(false);
  permits_.GiveBack(kA, 0);
  ASSERT_TRUE(Take(want));
  EXPECT_FALSE(Take(want));
}

TEST_F(BehindTest, WhereOneGaveUpNobodyWaitsUntilAnotherWasQuick) {
  const DestinationLimits one = Limits(1);
  const std::vector<PermitWant> want = {{kA, one}};
  Warm(want, 1);
  ASSERT_TRUE(Take(want));
  ASSERT_TRUE(Take(want).behind);
  permits_.Advance(absl::Seconds(1));
  permits_.GiveBack(kA, 0, /*used=*/false);
  permits_.Advance(absl::Seconds(2));
  permits_.GiveBack(kA, 0);
  ASSERT_TRUE(Take(want));
  EXPECT_FALSE(Take(want)) << "behind one that will take as long";
  permits_.GiveBack(kA, 0);
  ASSERT_TRUE(Take(want));
  EXPECT_TRUE(Take(want).behind);
}

TEST_F(BehindTest, WhoGaveUpHasSentNoMessage) {
  const DestinationLimits rated = Limits(1, 40);  // Three at once.
  const std::vector<PermitWant> want = {{kA, rated}};
  Warm(want, 1);
  ASSERT_TRUE(Take(want));
  ASSERT_TRUE(Take(want).behind);
  permits_.GiveBack(kA, 0, /*used=*/false);
  permits_.GiveBack(kA, 0);
  EXPECT_TRUE(Take(want));
  permits_.GiveBack(kA, 0);
  EXPECT_FALSE(Take(want));
}

TEST_F(BehindTest, AttemptsOfOneDestinationShareItsPermitToo) {
  const std::vector<PermitWant> wants = {{kA, two_}, {kB, two_}};
  Warm(wants, 2);
  ASSERT_TRUE(Take(wants));
  ASSERT_TRUE(Take(wants));
  const PermitsTaken behind = Take(wants);
  ASSERT_TRUE(behind.behind);
  EXPECT_EQ(behind.slots[0], behind.slots[1]);
  EXPECT_TRUE(Take(wants).behind);
  EXPECT_FALSE(Take(wants));
  EXPECT_EQ(permits_.in_use(kA), 2u);
  EXPECT_EQ(permits_.in_use(kB), 2u);
}

TEST_F(BehindTest, OneOfAnotherDestinationNeedsAPermitThere) {
  const LimitKey hop = LimitKey::NextHop("mx.test");
  const std::vector<PermitWant> a = {{kA, many_}, {hop, two_}};
  const std::vector<PermitWant> b = {{kB, two_}, {hop, two_}};
  Warm(a, 2);
  ASSERT_TRUE(Take(a));
  ASSERT_TRUE(Take(a));
  EXPECT_TRUE(Take(b).behind);
  EXPECT_TRUE(Take(b).behind);
  EXPECT_EQ(permits_.in_use(kB), 2u);
  EXPECT_EQ(permits_.in_use(hop), 2u);
  for (uint32_t slot = 0; slot < 2; ++slot) {
    permits_.GiveBack(kA, slot);
    permits_.GiveBack(hop, slot);
  }
  EXPECT_EQ(permits_.in_use(hop), 2u);
  EXPECT_TRUE(Take(a).behind);
  // It has two there, and may follow one of these only.
  EXPECT_TRUE(Take(b).behind);
  EXPECT_EQ(permits_.in_use(kB), 2u);
  EXPECT_FALSE(Take(b));
}

TEST_F(BehindTest, ThoseWhoWaitTakeTurnsHereToo) {
  const std::vector<PermitWant> wants = {{kA, two_}};
  Warm(wants, 2);
  for (int i = 0; i < 4; ++i) ASSERT_TRUE(Take(wants));
  EXPECT_FALSE(Take(wants, 1));
  EXPECT_FALSE(Take(wants, 2));
  permits_.GiveBack(kA, 0);
  EXPECT_FALSE(Take(wants, 2));
  EXPECT_TRUE(Take(wants, 1).behind);
  EXPECT_FALSE(Take(wants, 1));
  permits_.GiveBack(kA, 1);
  EXPECT_TRUE(Take(wants, 2).behind);
}

// Two logins at one host: neither sends over the other's connection, and nobody waits behind it.
TEST_F(BehindTest, AConnectionServesItsOwnLineOnly) {
  const std::vector<PermitWant> ours = {{kA, two_, 1, false, 7}};
  const std::vector<PermitWant> theirs = {{kA, two_, 1, false, 8}};
  Warm(ours, 1);
  PermitsTaken taken = Take(theirs);
  EXPECT_EQ(taken.slots, std::vector<uint32_t>{1}) << "there is room for another one";
  EXPECT_FALSE(taken.warm);
  taken = Take(ours);
  EXPECT_EQ(taken.slots, std::vector<uint32_t>{0});
  EXPECT_TRUE(taken.warm);
  EXPECT_FALSE(Take(theirs));
  taken = Take(ours);
  EXPECT_TRUE(taken.behind);
  EXPECT_EQ(taken.slots, std::vector<uint32_t>{0});
}

TEST_F(BehindTest, ThereAreNoMoreConnectionsForSeveralLines) {
  const std::vector<PermitWant> ours = {{kA, two_, 1, false, 7}};
  const std::vector<PermitWant> theirs = {{kA, two_, 1, false, 8}};
  Warm(ours, 2);
  const PermitsTaken taken = Take(theirs);
  ASSERT_TRUE(taken);
  EXPECT_LT(taken.slots[0], 2u) << "one of ours is closed for it";
  EXPECT_FALSE(taken.warm);
}

TEST(AttemptPermitsTest, SaysWhatHoldsUp) {
  AttemptPermits permits({.health = {.failures_to_rest = 1}}, nullptr);
  permits.Advance(absl::Seconds(100));
  const DestinationLimits rated = Limits(5, 60);
  EXPECT_EQ(permits.WaitAt(kA, rated).why, PermitWait::Why::kNothing);
  while (const auto slot = permits.Take(1, kA, rated, 9)) permits.GiveBack(kA, *slot);
  PermitWait wait = permits.WaitAt(kA, rated);
  EXPECT_EQ(wait.why, PermitWait::Why::kRate);
  EXPECT_EQ(wait.until, absl::Seconds(100) + absl::Minutes(1) * (1 / (kUsableRatePart * 60)));
  const auto slot = permits.Take(1, kB, Limits(5), 1);
  ASSERT_TRUE(slot);
  permits.Tell(kB, *slot, {AttemptFinding::Kind::kUnreachable, "refused"}, 0);
  permits.GiveBack(kB, *slot);
  wait = permits.WaitAt(kB, Limits(5));
  EXPECT_EQ(wait.why, PermitWait::Why::kBackoff);
  EXPECT_EQ(wait.until, absl::Seconds(160));
  EXPECT_EQ(wait.answer, "refused");
  EXPECT_FALSE(permits.Take(1, kB, Limits(5), 1));
}

TEST(LimitKeyTest, ItsTextTellsKindsApart) {
  const LimitKey hop = LimitKey::NextHop("smtp.test:587");
  EXPECT_TRUE(hop.is_next_hop());
  EXPECT_EQ(hop.name(), "smtp.test:587");
  EXPECT_EQ(LimitKey::FromText(hop.text()), hop);
  EXPECT_FALSE(kA.is_next_hop());
  EXPECT_EQ(kA.text(), "a.test");
  EXPECT_NE(LimitKey::NextHop("a.test"), kA);
}

}  // namespace
}  // namespace holdfast::queue
