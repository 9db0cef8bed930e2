#include "queue/schedule/receiver_limits.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/random.h"
#include "base/text.h"

namespace holdfast::queue {
namespace {

using Stage = Deferral::Stage;
using Words = Deferral::Words;

const Deferral kBusyGreeting{
    .stage = Stage::kGreeting, .ends_session = true, .signature = 1, .text = "busy"};
const Deferral kTooFast{
    .words = Words::kLimit, .limit = Deferral::Limit::kRate, .signature = 2, .text = "too fast"};
const Deferral kLater{.signature = 3, .text = "later"};

class ReceiverLimitsTest : public ::testing::Test {
 protected:
  void Wait(double seconds) { limits_.Advance(limits_.now() + absl::Seconds(seconds)); }
  ThrottleState throttle() const { return limits_.ThrottleOf("mx", "", &mail_); }
  uint32_t connections() const { return limits_.States("mx").back().connections; }
  bool MaySend(const Scope& mail) { return limits_.HasRoom(receiver_, "", mail); }
  ReceiverLease Begin(uint32_t slot = 0) {
    return limits_.Begin(receiver_, "", {slot, "mx"}, mail_);
  }
  ReceiverLease BeginWhenAllowed() {
    do Wait(0.1);
    while (!MaySend(mail_));
    return Begin();
  }
  // Begins all that may begin, and waits for a second.
  std::vector<ReceiverLease> Fill() {
    std::vector<ReceiverLease> leases;
    for (uint32_t slot = 0; MaySend(mail_); ++slot) leases.push_back(Begin(slot));
    Wait(1);
    return leases;
  }
  void Deliver(const ReceiverLease& lease, uint32_t messages = 1) {
    limits_.End(lease, {.delivered = true, .messages = messages, .left_open = true});
  }
  void DeliverRounds(int rounds) {
    for (int i = 0; i < rounds; ++i) {
      for (const ReceiverLease& lease : Fill()) Deliver(lease);
    }
  }
  ThrottleVerdict Defer(const ReceiverLease& lease, const Deferral& deferral) {
    return limits_.End(lease, {.deferral = deferral, .mailbox = ++mailboxes_});
  }
  // A first refusal may concern one mailbox, so this makes two.
  void Refuse(const Scope& mail, uint64_t signature = kTooFast.signature) {
    Deferral refusal = kTooFast;
    refusal.signature = signature;
    mail_ = mail;
    const std::vector<ReceiverLease> leases = {Begin(0), Begin(1)};
    Wait(0.1);
    for (const ReceiverLease& lease : leases) Defer(lease, refusal);
  }
  struct Tally {
    int delivered = 0;
    int refused = 0;
  };
  // Offers a backlog of `mail_`, at most 20 messages a second.
  Tally Offer(double seconds, const std::function<bool()>& accepts,
              const Deferral& reply = kTooFast) {
    Tally tally;
    for (const absl::Duration end = limits_.now() + absl::Seconds(seconds); limits_.now() < end;) {
      Wait(0.05);
      if (!MaySend(mail_)) continue;
      const ReceiverLease lease = Begin();
      MaySend(mail_);  // The next message asks at once.
      if (accepts()) {
        Deliver(lease);
        ++tally.delivered;
      } else {
        Defer(lease, reply);
        ++tally.refused;
      }
    }
    return tally;
  }
  std::function<bool()> Bucket(double rate, double burst) {
    return [=, this, tokens = burst, filled = limits_.now()]() mutable {
      const absl::Duration idle = limits_.now() - std::exchange(filled, limits_.now());
      tokens = std::min(tokens + rate * absl::ToDoubleSeconds(idle), burst);
      return tokens >= 1 && (tokens -= 1) >= 0;
    };
  }

  Scope mail_{"a.test", "one.test"};
  ReceiverLimits limits_{absl::Seconds(5)};
  Receiver receiver_{.id = "mx", .name = "mx", .connections_max = 20};
  uint64_t mailboxes_ = 0;
};

TEST_F(ReceiverLimitsTest, ConnectionsStartAtFiveAndGrowInUseUpToTheCeiling) {
  for (int i = 0; i < 100; ++i) Deliver(BeginWhenAllowed());
  EXPECT_EQ(limits_.Room(receiver_, ""), 5u);
  const std::vector<ReceiverLease> leases = Fill();
  Deliver(leases[0]);
  EXPECT_EQ(limits_.Room(receiver_, ""), 2u);
  for (size_t i = 1; i < leases.size(); ++i) Deliver(leases[i]);
  DeliverRounds(10);
  EXPECT_EQ(limits_.Room(receiver_, ""), 20u);
}

TEST_F(ReceiverLimitsTest, ARefusedGreetingBesideOtherSessionsLowersConnectionsForAMinute) {
  const std::vector<ReceiverLease> leases = Fill();
  Defer(leases[4], kBusyGreeting);
  const ThrottleVerdict verdict = Defer(leases[3], kBusyGreeting);
  EXPECT_EQ(verdict.wait, absl::ZeroDuration());
  EXPECT_FALSE(verdict.may_be_path_failure);
  EXPECT_EQ(throttle().rate, 0);
  for (int i = 0; i < 3; ++i) Deliver(leases[i]);
  DeliverRounds(60);
  EXPECT_EQ(connections(), 3u);
  DeliverRounds(2);
  EXPECT_EQ(connections(), 4u);
}

TEST_F(ReceiverLimitsTest, WordsAboutConnectionsLowerThemAtTheFinalDot) {
  receiver_.is_configured = true;
  const std::vector<ReceiverLease> leases = Fill();
  const Deferral too_many{
      .words = Words::kLimit, .limit = Deferral::Limit::kConnections, .signature = 5};
  for (size_t i = 3; i < leases.size(); ++i) Defer(leases[i], too_many);
  EXPECT_EQ(connections(), 3u);
  EXPECT_EQ(throttle().rate, 0);
}

TEST_F(ReceiverLimitsTest, ANodeThatGetsNoConnectionOfAnAccountAsksForOneAndUsesNoRetryStep) {
  receiver_.is_configured = true;
  const Deferral too_many{.stage = Stage::kMail,
                          .words = Words::kLimit,
                          .limit = Deferral::Limit::kConnections,
                          .signature = 4,
                          .text = "too many connections"};
  const ThrottleVerdict verdict = limits_.End(Begin(), {.deferral = too_many, .extra_attempts = 5});
  EXPECT_EQ(verdict.wait, absl::ZeroDuration());
  EXPECT_EQ(limits_.Usage(10).size(), 1u);
}

TEST_F(ReceiverLimitsTest, ARefusedGreetingAloneMayBeThisNodesFault) {
  const ThrottleVerdict verdict = Defer(Begin(), kBusyGreeting);
  EXPECT_TRUE(verdict.may_be_path_failure);
  EXPECT_FALSE(verdict.wait);
}

TEST_F(ReceiverLimitsTest, AnIdleConnectionIsClosedForAnotherHost) {
  for (uint32_t slot = 1; slot <= 5; ++slot) {
    Deliver(Begin(slot));
    Wait(0.5);
  }
  EXPECT_EQ(Begin(9).close_first, (SlotName{1, "mx"}));
}

TEST_F(ReceiverLimitsTest, ARoundLowersOnceAndAnEarlierDeliveryDoesNotEndTheWait) {
  const std::vector<ReceiverLease> leases = Fill();
  EXPECT_EQ(Defer(leases[3], kTooFast).kind, Throttling::kOneMailbox);
  EXPECT_TRUE(Defer(leases[0], kTooFast).lowered_rate);
  EXPECT_FALSE(Defer(leases[1], kTooFast).lowered_rate);
  Deliver(leases[2]);
  EXPECT_FALSE(MaySend(mail_));
  Wait(3);
  EXPECT_EQ(Fill().size(), 1u);
}

TEST_F(ReceiverLimitsTest, ARefusalSlowsOneSenderAtOneDomain) {
  Refuse({"a.test", "one.test"});
  EXPECT_FALSE(MaySend({"a.test", "one.test"}));
  EXPECT_TRUE(MaySend({"b.test", "one.test"}));
  EXPECT_TRUE(MaySend({"a.test", "two.test"}));
  EXPECT_EQ(limits_.WaitAt("mx", "", mail_).scope, "mail from a.test to one.test");
  EXPECT_EQ(limits_.WaitAt("mx", "", {"b.test", "one.test"}).why, PermitWait::Why::kNothing);
}

TEST_F(ReceiverLimitsTest, TwoRefusedSendersDoNotStopAThirdButThreeStopAFourth) {
  Refuse({"a.test", "one.test"});
  Refuse({"b.test", "one.test"});
  EXPECT_TRUE(MaySend({"c.test", "one.test"}));
  Refuse({"c.test", "one.test"});
  EXPECT_FALSE(MaySend({"d.test", "one.test"}));
  EXPECT_TRUE(MaySend({"d.test", "two.test"}));
  Refuse({"d.test", "two.test"});
  EXPECT_FALSE(MaySend({"e.test", "three.test"}));
}

TEST_F(ReceiverLimitsTest, DifferentRepliesAreNoEvidenceOfOneLimitUnlessTheyAreMany) {
  for (uint64_t i = 1; i <= 10; ++i) {
    EXPECT_TRUE(MaySend({"other.test", "one.test"})) << i;
    Refuse({format("s{}.test", i), "one.test"}, /*signature=*/100 + i);
  }
  EXPECT_FALSE(MaySend({"other.test", "one.test"}));
}

TEST_F(ReceiverLimitsTest, OtherMailStartsSlowlyBesideAThrottledSenderAndReachesTheCeiling) {
  DeliverRounds(5);
  Offer(30, Bucket(1, 5));
  mail_ = {"b.test", "one.test"};
  const std::vector<ReceiverLease> first = Fill();
  EXPECT_LE(first.size(), 3u);
  for (const ReceiverLease& lease : first) Deliver(lease);
  DeliverRounds(4);
  EXPECT_EQ(Fill().size(), 20u);
}

TEST_F(ReceiverLimitsTest, ThreeRefusedDomainsSlowTheirSenderAlone) {
  for (const char* domain : {"one.test", "two.test", "three.test"}) Refuse({"a.test", domain});
  EXPECT_FALSE(MaySend({"a.test", "four.test"}));
  EXPECT_TRUE(MaySend({"b.test", "one.test"}));
}

TEST_F(ReceiverLimitsTest, AThrottledMailingLeavesTheAllowanceToTheProbeOfAnotherSender) {
  Offer(30, Bucket(1, 5));
  const Scope mailing = mail_;
  Refuse({"b.test", "one.test"});
  BeginWhenAllowed();
  EXPECT_EQ(limits_.WaitAt("mx", "", mailing).why, PermitWait::Why::kRate);
  EXPECT_GT(limits_.ThrottleOf("mx", "", &mailing).wait_until, limits_.now());
}

TEST_F(ReceiverLimitsTest, OnlyMailThatWasRefusedHereLeavesTheProbeToOtherMail) {
  for (int i = 0; i < 4; ++i) Defer(BeginWhenAllowed(), kTooFast);
  EXPECT_GT(limits_.RepeatWait("mx", "", mail_, mailboxes_), absl::ZeroDuration());
  EXPECT_EQ(limits_.RepeatWait("mx", "", mail_, mailboxes_ + 1), absl::ZeroDuration());
}

TEST_F(ReceiverLimitsTest, ASenderRefusedBesideAClosedOneHasAProbeOfItsOwn) {
  Offer(30, [] { return false; });
  Refuse({"b.test", "one.test"});
  Wait(2.1);
  EXPECT_TRUE(MaySend(mail_));
}

TEST_F(ReceiverLimitsTest, ClosedSendersTakeTurnsAtTheProbe) {
  std::map<std::string, int> probes;
  for (; limits_.now() < absl::Hours(1); Wait(0.05)) {
    for (const char* sender : {"a.test", "b.test"}) {
      mail_.sender = sender;
      if (!MaySend(mail_)) continue;
      Defer(Begin(), kTooFast);
      probes[sender] += limits_.now() > absl::Minutes(1) ? 1 : 0;
    }
  }
  EXPECT_GE(std::min(probes["a.test"], probes["b.test"]), 4);
  EXPECT_LE(probes["a.test"] + probes["b.test"], 20);
}

TEST_F(ReceiverLimitsTest, OneSendersRefusalsAtNewDomainsDoNotKeepAllMailThrottled) {
  Defer(Begin(), kBusyGreeting);
  Offer(5, [] { return true; });
  mail_.domain = "two.test";
  Defer(BeginWhenAllowed(), kTooFast);
  mail_.domain = "three.test";
  Defer(BeginWhenAllowed(), kTooFast);
  EXPECT_FALSE(MaySend({"a.test", "four.test"}));
  mail_.sender = "b.test";
  Offer(15, [] { return true; });
  EXPECT_GE(Offer(5, [] { return true; }).delivered, 99);
}

TEST_F(ReceiverLimitsTest, ASmallBurstDoesNotKeepTheRateLow) {
  EXPECT_GT(Offer(600, Bucket(0.5, 2)).delivered, 150);
}

TEST_F(ReceiverLimitsTest, DeliveriesEndAScopeThatIsTooWide) {
  for (const char* sender : {"a.test", "b.test", "c.test"}) Refuse({sender, "one.test"});
  mail_.sender = "d.test";
  EXPECT_GT(Offer(5, [] { return true; }).delivered, 0);
  Offer(15, [] { return true; });
  EXPECT_GE(Offer(5, [] { return true; }).delivered, 99);
}

TEST_F(ReceiverLimitsTest, AClosedReceiverGetsNoProbeForEachSender) {
  int probes = 0;
  for (Random random(1); limits_.now() < absl::Hours(1); Wait(0.1)) {
    mail_ = {format("s{}.test", random.Below(5000)), format("d{}.test", random.Below(50))};
    if (!MaySend(mail_)) continue;
    Defer(Begin(), kTooFast);
    probes += limits_.now() > absl::Minutes(1) ? 1 : 0;
  }
  EXPECT_LE(probes, 15);
}

TEST_F(ReceiverLimitsTest, TimeWithoutMailDoesNotLowerTheMeasuredRate) {
  Offer(30, Bucket(4, 10));
  const double measured = throttle().rate;
  ASSERT_GT(measured, 2);
  Wait(40);
  Offer(1, [] { return true; });
  Defer(BeginWhenAllowed(), kTooFast);
  EXPECT_GT(throttle().rate, 0.8 * measured);
}

TEST_F(ReceiverLimitsTest, AnyRateIsFoundAndItsEndIsNoticed) {
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    Random random(seed);
    const double rate = 0.05 * std::pow(200, random.Unit());
    mail_.sender = format("s{}.test", seed);
    SCOPED_TRACE(format("{} a second", rate));
    const Tally limited = Offer(1200, Bucket(rate, 2 + rate * (2 + 18 * random.Unit())));
    EXPECT_GT(limited.delivered, 0.75 * 1200 * rate);
    EXPECT_LE(limited.refused, 2 + 30);  // The first two, and 1.5 a minute.
    Offer(115, [] { return true; });
    EXPECT_GE(Offer(5, [] { return true; }).delivered, 99);
    Wait(100);
  }
}

TEST_F(ReceiverLimitsTest, WaitsGrowWhileNothingIsAcceptedUntilAnOperatorAsks) {
  int probes = 0;
  for (; limits_.now() < absl::Hours(1); Wait(1)) {
    if (!MaySend(mail_)) continue;
    EXPECT_TRUE(Defer(Begin(), kTooFast).wait);
    probes += limits_.now() > absl::Minutes(1) ? 1 : 0;
  }
  EXPECT_GE(probes, 5);
  EXPECT_LE(probes, 11);
  EXPECT_EQ(limits_.WaitAt("mx", "", mail_).why, PermitWait::Why::kBackoff);
  EXPECT_TRUE(limits_.Reset("mx"));
  EXPECT_EQ(Fill().size(), 5u);
}

TEST_F(ReceiverLimitsTest, OneMessageLowersNothingAndReturnsToItsSchedule) {
  for (uint32_t i = 0; i < 6; ++i) {
    const ThrottleVerdict verdict =
        limits_.End(BeginWhenAllowed(), {.deferral = kTooFast, .attempts = i, .extra_attempts = i});
    EXPECT_EQ(verdict.wait.has_value(), i < 3);
  }
  EXPECT_EQ(throttle().rate, 0);
}

TEST_F(ReceiverLimitsTest, TwoSessionsThatEndAlikeSetTheMessagesOnAConnection) {
  const Deferral ended{
      .stage = Stage::kMail, .ends_session = true, .messages_before = 20, .signature = 4};
  Deliver(Begin(), 20);
  for (int i = 0; i < 2; ++i) Defer(BeginWhenAllowed(), ended);
  EXPECT_EQ(Begin().messages_max, 20u);
  EXPECT_EQ(throttle().rate, 0);
}

TEST_F(ReceiverLimitsTest, UnknownWordsAreAboutRateOnlyAmidDeliveries) {
  for (const bool is_configured : {false, true}) {
    receiver_ = {.id = format("mx{}", is_configured), .name = "mx", .is_configured = is_configured};
    for (int i = 0; i < 500; ++i)
      ASSERT_EQ(Defer(BeginWhenAllowed(), kLater).kind, Throttling::kNone);
    Deliver(BeginWhenAllowed());
    EXPECT_EQ(Defer(BeginWhenAllowed(), kLater).kind, Throttling::kNone);
    EXPECT_EQ(Defer(BeginWhenAllowed(), kLater).kind, Throttling::kRate);
  }
}

TEST_F(ReceiverLimitsTest, GreylistingOfSomeMailSlowsTheRestOnlyBriefly) {
  Random random(1);
  const auto is_known = [&random] { return !random.OneIn(3); };
  Offer(60, is_known, kLater);
  const Tally later = Offer(60, is_known, kLater);
  EXPECT_GE(later.delivered + later.refused, 1100);
}

// A receiver that accepts retries at once looks like one with a rate limit.
TEST_F(ReceiverLimitsTest, DeferralsThatDoNotDependOnTheRateNeverStallMail) {
  for (uint64_t seed = 1; seed <= 200; ++seed) {
    Random random(seed);
    receiver_.id = format("mx{}", seed);
    const double part = 0.05 + 0.4 * random.Unit();
    absl::Duration delivered_at = limits_.now();
    bool is_retry = false;
    for (int attempt = 0; attempt < 200; ++attempt) {
      const ReceiverLease lease = BeginWhenAllowed();
      MaySend(mail_);  // The next message asks at once.
      if (!is_retry && random.Unit() < part) {
        is_retry = Defer(lease, kLater).wait.has_value();
        continue;
      }
      const uint32_t before = std::exchange(is_retry, false) ? 1 : 0;
      limits_.End(lease, {.delivered = true, .attempts = before, .extra_attempts = before});
      ASSERT_LE(limits_.now() - std::exchange(delivered_at, limits_.now()), absl::Seconds(15))
          << "seed " << seed;
    }
  }
}

TEST_F(ReceiverLimitsTest, AFewRefusalsInUnknownWordsCauseNoLongWait) {
  Deliver(BeginWhenAllowed());
  for (int i = 0; i < 2; ++i) Defer(BeginWhenAllowed(), kLater);
  limits_.End(BeginWhenAllowed(), {.delivered = true, .attempts = 1, .extra_attempts = 1});
  const absl::Duration began = limits_.now();
  for (int i = 0; i < 3; ++i) EXPECT_EQ(Defer(BeginWhenAllowed(), kLater).kind, Throttling::kRate);
  BeginWhenAllowed();
  EXPECT_LE(limits_.now() - began, absl::Seconds(30));
}

TEST_F(ReceiverLimitsTest, UnknownWordsHaveTheirFloorWithAWrittenRecoveryInterval) {
  receiver_.recovery_interval = absl::Hours(1);
  Deliver(BeginWhenAllowed());
  Defer(BeginWhenAllowed(), kLater);
  for (int round = 0; round < 4; ++round) {
    ASSERT_EQ(Defer(BeginWhenAllowed(), kLater).kind, Throttling::kRate);
    limits_.End(BeginWhenAllowed(), {.delivered = true, .attempts = 1, .extra_attempts = 1});
  }
  EXPECT_GE(throttle().rate, 0.2);
}

TEST_F(ReceiverLimitsTest, ASmarthostsUnknown421IsAboutRate) {
  receiver_.is_configured = true;
  const Deferral ended{.stage = Stage::kMail, .ends_session = true, .signature = 6};
  const ThrottleVerdict verdict = Defer(Begin(), ended);
  EXPECT_EQ(verdict.kind, Throttling::kRate);
  EXPECT_TRUE(verdict.wait);
}

TEST_F(ReceiverLimitsTest, AWrittenRecoveryIntervalRestoresTenths) {
  receiver_.recovery_interval = absl::Seconds(20);
  for (int i = 0; i < 2; ++i) Defer(BeginWhenAllowed(), kTooFast);
  for (const double rate : {0.5, 0.6, 0.7, 0.8, 0.9, 0.0}) {
    Deliver(BeginWhenAllowed());
    EXPECT_NEAR(throttle().rate, rate, 1e-9);
    Wait(20);
  }
}

TEST_F(ReceiverLimitsTest, NodesThatUseOneAddressShareItsCeiling) {
  DeliverRounds(10);
  limits_.SetPeerUsage("192.0.2.1", {});
  const std::vector<ReceiverLease> leases = Fill();
  EXPECT_EQ(limits_.Room(receiver_, ""), 0u);
  limits_.SetPeerUsage("192.0.2.1", limits_.Usage(10));
  EXPECT_TRUE(limits_.IsNeededByHolder("mx", "192.0.2.1"));
  EXPECT_FALSE(limits_.IsNeededByHolder("mx", "192.0.2.2"));
  for (const ReceiverLease& lease : leases) Deliver(lease);
  EXPECT_EQ(limits_.Room(receiver_, ""), 10u);
}

TEST_F(ReceiverLimitsTest, AHundredThousandReceiversStayWithinTheBound) {
  for (int i = 0; i < 100'000; ++i) {
    receiver_.id = std::to_string(i);
    Defer(Begin(), kTooFast);
    Wait(0.0001);
    ASSERT_LE(limits_.size(), ReceiverLimits::kReceiversMax);
  }
}

}  // namespace
}  // namespace holdfast::queue
