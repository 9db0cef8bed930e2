#include "queue/schedule/receiver_limits.h"

#include <gtest/gtest.h>

#include <vector>

namespace holdfast::queue {
namespace {

using Stage = Deferral::Stage;
using Words = Deferral::Words;

const Deferral kBusyGreeting{
    .stage = Stage::kGreeting, .ends_session = true, .signature = 1, .text = "busy"};
const Deferral kTooFast{.words = Words::kLimit, .signature = 2, .text = "too fast"};
const Deferral kLater{.signature = 3, .text = "later"};

class ReceiverLimitsTest : public ::testing::Test {
 protected:
  void Wait(double seconds) { limits_.Advance(limits_.now() + absl::Seconds(seconds)); }
  AdaptiveLimit& limit() { return limits_.LimitOf(receiver_, ""); }
  ReceiverLease Begin(uint32_t slot = 0) { return limits_.Begin(receiver_, "", {slot, "mx"}); }
  ReceiverLease BeginWhenAllowed() {
    do Wait(0.1);
    while (!limits_.HasRoom(receiver_, ""));
    return Begin();
  }
  // Begins all that may begin, and waits for a second.
  std::vector<ReceiverLease> Fill() {
    std::vector<ReceiverLease> leases;
    for (uint32_t slot = 0; limits_.HasRoom(receiver_, ""); ++slot) leases.push_back(Begin(slot));
    Wait(1);
    return leases;
  }
  void Deliver(const ReceiverLease& lease, uint32_t messages = 1) {
    limits_.End(lease, {.delivered = true, .messages = messages, .left_open = true});
  }
  void GrowTo(uint32_t connections) {
    while (limit().connections() < connections) {
      for (const ReceiverLease& lease : Fill()) Deliver(lease);
    }
  }
  ThrottleVerdict Defer(const ReceiverLease& lease, const Deferral& deferral, uint64_t domain = 0) {
    return limits_.End(lease, {.deferral = deferral, .mailbox = ++mailboxes_, .domain = domain});
  }

  ReceiverLimits limits_{absl::Seconds(5)};
  Receiver receiver_{.id = "mx", .name = "mx", .connections_max = 20};
  uint64_t mailboxes_ = 0;
};

TEST_F(ReceiverLimitsTest, ConnectionsGrowOnlyInUseAndUpToTheCeiling) {
  for (int i = 0; i < 100; ++i) Deliver(BeginWhenAllowed());
  EXPECT_EQ(limits_.Room(receiver_, ""), 2u);
  for (int i = 0; i < 1000; ++i) {
    for (const ReceiverLease& lease : Fill()) Deliver(lease);
  }
  EXPECT_EQ(limits_.Room(receiver_, ""), 20u);
}

TEST_F(ReceiverLimitsTest, ARefusedGreetingBesideOtherSessionsLowersOnlyConnections) {
  GrowTo(6);
  const std::vector<ReceiverLease> leases = Fill();
  Defer(leases[5], kBusyGreeting);
  const ThrottleVerdict verdict = Defer(leases[4], kBusyGreeting);
  EXPECT_EQ(verdict.wait, absl::ZeroDuration());
  EXPECT_FALSE(verdict.may_be_path_failure);
  EXPECT_EQ(limit().connections(), 4u);
  EXPECT_EQ(limit().rate().rate(), 0);
}

TEST_F(ReceiverLimitsTest, ARefusedGreetingAloneMayBeThisNodesFault) {
  const ThrottleVerdict verdict = Defer(Begin(), kBusyGreeting);
  EXPECT_TRUE(verdict.may_be_path_failure);
  EXPECT_FALSE(verdict.wait);
}

TEST_F(ReceiverLimitsTest, AnIdleConnectionIsClosedForAnotherHost) {
  Deliver(Begin(7));
  Wait(1);
  Deliver(Begin(8));
  EXPECT_EQ(Begin(9).close_first, (SlotName{7, "mx"}));
}

TEST_F(ReceiverLimitsTest, ARoundLowersOnceAndAnEarlierDeliveryDoesNotEndTheWait) {
  GrowTo(4);
  const std::vector<ReceiverLease> leases = Fill();
  EXPECT_EQ(Defer(leases[3], kTooFast).kind, Throttling::kOneMailbox);
  EXPECT_TRUE(Defer(leases[0], kTooFast).lowered_rate);
  EXPECT_FALSE(Defer(leases[1], kTooFast).lowered_rate);
  Deliver(leases[2]);
  EXPECT_EQ(limits_.Room(receiver_, ""), 0u);
  Wait(3);
  EXPECT_EQ(limits_.Room(receiver_, ""), 1u);
}

TEST_F(ReceiverLimitsTest, WaitsGrowWhileNothingIsAcceptedUntilAnOperatorAsks) {
  int probes = 0;
  for (; limits_.now() < absl::Hours(1); Wait(1)) {
    if (!limits_.HasRoom(receiver_, "")) continue;
    EXPECT_TRUE(Defer(Begin(), kTooFast).wait);
    probes += limits_.now() > absl::Minutes(1) ? 1 : 0;
  }
  EXPECT_GE(probes, 5);
  EXPECT_LE(probes, 10);
  EXPECT_EQ(limits_.WaitAt("mx", "").why, PermitWait::Why::kBackoff);
  EXPECT_TRUE(limits_.Reset("mx"));
  EXPECT_EQ(limits_.Room(receiver_, ""), 2u);
}

TEST_F(ReceiverLimitsTest, OneMessageLowersNothingAndReturnsToItsSchedule) {
  for (uint32_t i = 0; i < 6; ++i) {
    const ThrottleVerdict verdict =
        limits_.End(BeginWhenAllowed(), {.deferral = kTooFast, .attempts = i, .extra_attempts = i});
    EXPECT_EQ(verdict.wait.has_value(), i < 3);
  }
  EXPECT_EQ(limit().rate().rate(), 0);
}

TEST_F(ReceiverLimitsTest, TwoSessionsThatEndAlikeSetTheMessagesOnAConnection) {
  const Deferral ended{
      .stage = Stage::kMail, .ends_session = true, .messages_before = 20, .signature = 4};
  Deliver(Begin(), 20);
  for (int i = 0; i < 2; ++i) Defer(BeginWhenAllowed(), ended);
  EXPECT_EQ(Begin().messages_max, 20u);
  EXPECT_EQ(limit().rate().rate(), 0);
}

TEST_F(ReceiverLimitsTest, UnknownWordsAreAboutRateOnlyAmidDeliveries) {
  for (int i = 0; i < 50; ++i) ASSERT_EQ(Defer(BeginWhenAllowed(), kLater).kind, Throttling::kNone);
  GrowTo(5);
  for (int i = 0; i < 2; ++i) EXPECT_EQ(Defer(BeginWhenAllowed(), kLater).kind, Throttling::kNone);
  EXPECT_EQ(Defer(BeginWhenAllowed(), kLater).kind, Throttling::kRate);
}

TEST_F(ReceiverLimitsTest, UnknownWordsOfASmarthostLowerNothing) {
  receiver_.is_configured = true;
  for (int i = 0; i < 10; ++i) {
    Deliver(BeginWhenAllowed());
    EXPECT_EQ(Defer(BeginWhenAllowed(), kLater).kind, Throttling::kNone);
  }
}

TEST_F(ReceiverLimitsTest, ADomainThatTheReceiverDoesNotServeLowersNothing) {
  GrowTo(5);
  Defer(BeginWhenAllowed(), kTooFast, 666);
  for (int i = 0; i < 20; ++i) {
    ASSERT_EQ(Defer(BeginWhenAllowed(), kTooFast, 666).kind, Throttling::kOneDomain);
  }
  EXPECT_EQ(limit().rate().rate(), 0);
}

TEST_F(ReceiverLimitsTest, ASecondDomainProbesWhatTheFirstHasClosed) {
  for (int i = 0; i < 8; ++i) Defer(BeginWhenAllowed(), kTooFast, 666);
  limits_.OnDomain("mx", 666);
  EXPECT_EQ(limits_.Room(receiver_, ""), 0u);
  limits_.OnDomain("mx", 1);
  Wait(1);
  EXPECT_EQ(Defer(Begin(), kTooFast, 666).kind, Throttling::kOneDomain);
  EXPECT_EQ(limits_.Room(receiver_, ""), 1u);
}

TEST_F(ReceiverLimitsTest, AWrittenRecoveryIntervalRestoresTenths) {
  receiver_.recovery_interval = absl::Seconds(20);
  for (int i = 0; i < 2; ++i) Defer(BeginWhenAllowed(), kTooFast);
  for (const double rate : {0.5, 0.6, 0.7, 0.8, 0.9, 0.0}) {
    Deliver(BeginWhenAllowed());
    EXPECT_NEAR(limit().rate().rate(), rate, 1e-9);
    Wait(20);
  }
}

TEST_F(ReceiverLimitsTest, NodesThatUseOneAddressShareItsCeiling) {
  GrowTo(20);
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
