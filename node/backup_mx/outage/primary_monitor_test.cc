#include "node/backup_mx/outage/primary_monitor.h"

#include <gtest/gtest.h>

#include <map>
#include <string>
#include <vector>

#include "base/text.h"

namespace holdfast::node {
namespace {

using Told = OutageNotice::Kind;

class PrimaryMonitorTest : public testing::Test {
 protected:
  void Outcome(std::optional<DeferralKind> deferral, const std::string& address,
               bool known = true) {
    now_ += absl::Milliseconds(1);
    const std::string domain = address.substr(address.find('@') + 1);
    monitor_.OnOutcome({deferral, domain, address, now_, accepted_.value_or(now_), "550 unknown",
                        [known] { return known; }},
                       now_);
  }
  void Unreachable() { Outcome(DeferralKind::kUnreachable, "u@a.test"); }
  void Deliver(int count, const std::string& domain = "a.test") {
    for (int i = 0; i < count; ++i) Outcome(std::nullopt, format("good{}@{}", i, domain));
  }
  void Refuse(int count, const std::string& domain = "a.test", bool known = true) {
    for (int i = 0; i < count; ++i) {
      Outcome(DeferralKind::kRefused, format("{}{}@{}", known ? "lost" : "spam", i, domain), known);
    }
  }
  void Pass(absl::Duration time = absl::Seconds(1)) {
    now_ += time;
    context_.waiting = 0;
    for (const auto& [domain, count] : waiting_) context_.waiting += count;
    context_.waiting_at = [this](const std::string& domain) { return waiting_[domain]; };
    monitor_.Advance(context_, now_);
  }
  void GoDown() {
    Unreachable();
    Pass(absl::Minutes(15));
  }
  void Answer() {
    now_ += absl::Minutes(1);
    ASSERT_TRUE(monitor_.TakeProbe(now_));
    monitor_.OnProbe(true, now_);
  }
  void ProbeMailboxes(bool accepted) {
    ASSERT_TRUE(monitor_.TakeMailboxProbe(now_));
    monitor_.OnMailboxProbe(accepted, now_);
  }
  void ChangeLeader() {
    monitor_ = PrimaryMonitor(*DecodePrimaryState(EncodePrimaryState(state())), {}, now_);
  }
  const PrimaryState& state() const { return monitor_.state(); }
  // For a recipient that the guard has deferred before.
  bool Bounces(const std::string& domain = "a.test") const {
    return IsRefusalFinal(state(), domain, {now_, kNotYet, now_ - absl::Seconds(1)});
  }
  std::vector<Told> Notices() const {
    std::vector<Told> kinds;
    for (const OutageNotice& notice : state().notices) kinds.push_back(notice.kind);
    return kinds;
  }

  absl::Time now_ = absl::FromUnixSeconds(1'800'000'000);
  std::optional<absl::Time> accepted_;
  std::map<std::string, uint64_t> waiting_ = {{"a.test", 500}};
  PrimaryContext context_;
  PrimaryMonitor monitor_{{}, {}, now_};
};

TEST_F(PrimaryMonitorTest, DeliveriesAndFullMailboxesChangeNothing) {
  Deliver(3);
  Outcome(DeferralKind::kMailbox, "full@a.test");
  Pass(absl::Hours(5));
  EXPECT_EQ(state(), PrimaryState());
  EXPECT_FALSE(monitor_.TakeProbe(now_));
}

TEST_F(PrimaryMonitorTest, IsDownAfterFifteenMinutesAndTellsOnceAcrossLeaders) {
  Unreachable();
  const absl::Time first = now_;
  Pass(absl::Minutes(14));
  EXPECT_EQ(state().Word(), "unreachable");
  EXPECT_TRUE(Notices().empty());
  ChangeLeader();
  Pass(absl::Minutes(1));
  EXPECT_EQ(state().Word(), "down");
  EXPECT_EQ(state().down_since, first);
  ChangeLeader();
  Unreachable();
  Pass(absl::Hours(1));
  EXPECT_EQ(Notices(), std::vector{Told::kDown});
  monitor_.OnNoticeQueued(OutageNotice(state().notices.front()));
  Pass();
  EXPECT_TRUE(Notices().empty());
}

TEST_F(PrimaryMonitorTest, IsNotDownWithoutWaitingMail) {
  Unreachable();
  waiting_.clear();
  Pass(absl::Hours(1));
  EXPECT_FALSE(state().down());
}

TEST_F(PrimaryMonitorTest, APrimaryThatOnlyDefersIsDownUntilItDelivers) {
  Outcome(DeferralKind::kOther, "u@a.test");
  ProbeMailboxes(false);
  Pass(absl::Minutes(15));
  EXPECT_TRUE(state().down());
  Answer();
  Pass(absl::Hours(3));
  EXPECT_EQ(Notices(), std::vector{Told::kDown});
  Deliver(10);
  Pass();
  EXPECT_EQ(Notices(), (std::vector{Told::kDown, Told::kRecovered}));
}

TEST_F(PrimaryMonitorTest, ADeferralIsNoOutageIfAProbeFindsAnotherRecipient) {
  for (const DeferralKind kind : {DeferralKind::kOther, DeferralKind::kBroken}) {
    for (int i = 0; i < 5; ++i) Outcome(kind, "u@a.test");
    Pass(absl::Hours(1));
    ChangeLeader();
    Pass();
    ProbeMailboxes(true);
    Pass();
    EXPECT_EQ(state(), PrimaryState());
  }
  Outcome(DeferralKind::kBroken, "u@a.test");
  EXPECT_FALSE(monitor_.TakeMailboxProbe(now_)) << "once in an interval";
}

TEST_F(PrimaryMonitorTest, AProbeDoesNotRefuteSystemErrorsForSeveralMailboxes) {
  for (int i = 0; i < 3; ++i) Outcome(DeferralKind::kBroken, format("u{}@a.test", i));
  ProbeMailboxes(true);
  Pass(absl::Minutes(15));
  EXPECT_TRUE(state().down());
}

TEST_F(PrimaryMonitorTest, AnOutageEndsIfOnlyMailForAFullMailboxWaits) {
  waiting_["a.test"] = 1;
  GoDown();
  Answer();
  Outcome(DeferralKind::kMailbox, "full@a.test");
  ProbeMailboxes(true);
  Pass();
  EXPECT_EQ(Notices(), (std::vector{Told::kDown, Told::kRecovered}));
}

TEST_F(PrimaryMonitorTest, OneStuckMessageIsNoOutage) {
  const absl::Time old = now_;
  Deliver(1);
  accepted_ = old;
  Outcome(DeferralKind::kOther, "u@a.test");
  Outcome(DeferralKind::kBroken, "u@a.test");
  Pass(absl::Hours(1));
  EXPECT_EQ(state(), PrimaryState());
}

TEST_F(PrimaryMonitorTest, WarnsEachContactOnceOfExpiry) {
  GoDown();
  context_.expiring = {1};
  Pass();
  ChangeLeader();
  context_.expiring = {1, 2};
  Pass();
  Pass();
  ASSERT_EQ(Notices(), (std::vector{Told::kDown, Told::kExpiry, Told::kExpiry}));
  EXPECT_EQ(state().notices[2].only, std::set<uint64_t>{2});
}

TEST_F(PrimaryMonitorTest, TellsNoContactWhileTheNetworkIsSuspected) {
  context_.suspects_network = true;
  GoDown();
  EXPECT_TRUE(state().down());
  context_.suspects_network = false;
  Pass();
  Answer();
  Deliver(10);
  Pass();
  EXPECT_FALSE(state().down());
  EXPECT_TRUE(Notices().empty());
}

TEST_F(PrimaryMonitorTest, TellsLaterIfItStaysDownAfterTheOthersReturn) {
  context_.suspects_network = true;
  GoDown();
  context_.suspects_network = false;
  Pass(absl::Minutes(2));
  EXPECT_EQ(Notices(), std::vector{Told::kDown});
}

TEST_F(PrimaryMonitorTest, ProbesOnceAMinuteOrOnRequest) {
  Unreachable();
  EXPECT_FALSE(monitor_.TakeProbe(now_ + absl::Seconds(59)));
  now_ += absl::Minutes(1);
  EXPECT_TRUE(monitor_.TakeProbe(now_));
  monitor_.RequestProbe();
  EXPECT_FALSE(monitor_.TakeProbe(now_));
  monitor_.OnProbe(false, now_);
  EXPECT_TRUE(monitor_.TakeProbe(now_));
  monitor_.OnProbe(false, now_);
  EXPECT_FALSE(monitor_.TakeProbe(now_));
  Answer();
  EXPECT_EQ(state().Word(), "returning");
  EXPECT_EQ(state().retry_at, now_);
  EXPECT_EQ(state().ramp_from, now_);
}

TEST_F(PrimaryMonitorTest, ProbesLessOftenIfItAnswersAndThenDefersEverything) {
  GoDown();
  Answer();
  Outcome(DeferralKind::kBroken, "u@a.test");
  ProbeMailboxes(false);
  EXPECT_FALSE(monitor_.TakeProbe(now_ + absl::Seconds(119)));
  EXPECT_TRUE(monitor_.TakeProbe(now_ + absl::Seconds(120)));
}

TEST_F(PrimaryMonitorTest, ADroppedConnectionArmsTheGuardButStartsNoRamp) {
  Unreachable();
  Deliver(1);
  EXPECT_EQ(state().Word(), "returning");
  EXPECT_EQ(state().ramp_from, kNotYet);
}

TEST_F(PrimaryMonitorTest, AnAttemptThatTimesOutAfterTheReturnIsNoNewOutage) {
  GoDown();
  const absl::Time started = now_;
  Answer();
  monitor_.OnOutcome({DeferralKind::kUnreachable, "a.test", "u@a.test", started, started}, now_);
  EXPECT_EQ(state().Word(), "returning");
}

TEST_F(PrimaryMonitorTest, DeliveriesFromBeforeTheFailureProveNothing) {
  const absl::Time before = now_;
  Unreachable();
  Refuse(1);
  for (int i = 0; i < 20; ++i) {
    monitor_.OnOutcome({std::nullopt, "a.test", format("u{}@a.test", i), before, before}, now_);
  }
  Pass();
  EXPECT_FALSE(Bounces());
}

TEST_F(PrimaryMonitorTest, PausesAnEmptyPrimaryUntilItIsRepairedAndResumed) {
  GoDown();
  Answer();
  Refuse(10);
  Pass();
  EXPECT_FALSE(state().paused());
  EXPECT_FALSE(Bounces());
  Refuse(11);
  Pass();
  ASSERT_TRUE(state().paused());
  EXPECT_EQ(state().PauseFor("b.test")->until, now_ + kGuardPause);
  monitor_.RequestProbe();
  Pass(absl::Hours(48));
  EXPECT_FALSE(monitor_.TakeProbe(now_));
  EXPECT_FALSE(Bounces());

  monitor_.OnResumed("", now_);
  EXPECT_EQ(state().retry_at, now_);
  EXPECT_FALSE(Bounces());
  Refuse(11);
  Pass();
  EXPECT_TRUE(state().paused());

  monitor_.OnResumed("", now_);
  Deliver(10);
  Pass();
  EXPECT_TRUE(Bounces());
  EXPECT_EQ(Notices(), (std::vector{Told::kDown, Told::kPaused, Told::kRecovered}));
}

TEST_F(PrimaryMonitorTest, GuardsAShortOutageWhoseFirstAttemptPrecedesTheProbe) {
  Unreachable();
  EXPECT_FALSE(Bounces());
  Refuse(11);
  Pass();
  EXPECT_TRUE(state().paused());
  EXPECT_EQ(Notices(), std::vector{Told::kPaused});
}

TEST_F(PrimaryMonitorTest, AGuardedRefusalStartsTheGuardForAnUnrecordedOutage) {
  Refuse(11);
  Pass();
  EXPECT_TRUE(state().paused());
}

TEST_F(PrimaryMonitorTest, HalfIsNotMost) {
  GoDown();
  Answer();
  Refuse(10);
  Deliver(10);
  Refuse(20);
  Pass();
  EXPECT_TRUE(state().pauses.empty());
  EXPECT_TRUE(Bounces());
}

TEST_F(PrimaryMonitorTest, DecidesWhenAllOfFewerHaveBeenTried) {
  waiting_["a.test"] = 3;
  GoDown();
  Answer();
  Refuse(2);
  Pass();
  EXPECT_FALSE(state().paused());
  Refuse(1);
  Pass();
  ASSERT_TRUE(state().paused());
  EXPECT_EQ(state().PauseFor("")->until, now_ + kGuardPauseOnFewRefusals);
}

TEST_F(PrimaryMonitorTest, ManyMessagesForOneDeletedMailboxCountOnce) {
  GoDown();
  Answer();
  for (int i = 0; i < 100; ++i) Refuse(1);
  Pass();
  Deliver(10);
  Pass();
  EXPECT_TRUE(state().pauses.empty());
}

TEST_F(PrimaryMonitorTest, SpamToUnknownAddressesDoesNotCount) {
  GoDown();
  Answer();
  Refuse(499, "a.test", /*known=*/false);
  Deliver(1);
  waiting_["a.test"] = 499;
  Pass();
  EXPECT_TRUE(state().pauses.empty());
  EXPECT_TRUE(Bounces());
}

TEST_F(PrimaryMonitorTest, WithoutKnownRecipientsNothingBouncesUntilOneIsAccepted) {
  waiting_["a.test"] = 5;
  GoDown();
  Answer();
  Refuse(5, "a.test", /*known=*/false);
  Outcome(std::nullopt, "Postmaster@a.test");
  Pass(absl::Hours(24));
  EXPECT_FALSE(state().paused());
  EXPECT_FALSE(Bounces());
  Deliver(1);
  Pass();
  EXPECT_TRUE(Bounces());
}

TEST_F(PrimaryMonitorTest, WithoutKnownRecipientsRefusingEverybodyPauses) {
  GoDown();
  Answer();
  Refuse(500, "a.test", /*known=*/false);
  Pass();
  EXPECT_FALSE(state().paused());
  ProbeMailboxes(false);
  Pass();
  EXPECT_TRUE(state().paused());
}

TEST_F(PrimaryMonitorTest, IfOnlySpamWaitsAMailboxProbeEndsTheOutage) {
  GoDown();
  Answer();
  Refuse(500, "a.test", /*known=*/false);
  Pass();
  ProbeMailboxes(true);
  Pass();
  EXPECT_EQ(Notices(), (std::vector{Told::kDown, Told::kRecovered}));
}

TEST_F(PrimaryMonitorTest, PausesOnlyTheDomainsThatLostTheirMailboxes) {
  waiting_["b.test"] = waiting_["c.test"] = 50;
  GoDown();
  Answer();
  Deliver(10);
  Refuse(5, "b.test");
  Pass();
  EXPECT_TRUE(Bounces("a.test"));
  EXPECT_FALSE(Bounces("b.test"));
  Refuse(11, "b.test");
  Refuse(11, "c.test");
  Pass();
  EXPECT_FALSE(state().paused());
  ASSERT_EQ(Notices(), (std::vector{Told::kDown, Told::kRecovered, Told::kPaused}));
  EXPECT_EQ(state().notices.back().only, (std::set{NameHash("b.test"), NameHash("c.test")}));
  Pass(absl::Hours(2));
  EXPECT_EQ(state().Word(), "up");
  EXPECT_FALSE(Bounces("b.test"));

  monitor_.OnResumed("b.test", now_);
  EXPECT_FALSE(Bounces("b.test"));
  Deliver(10, "b.test");
  Pass();
  EXPECT_TRUE(Bounces("b.test"));
  EXPECT_FALSE(Bounces("c.test"));
}

TEST_F(PrimaryMonitorTest, DomainsBeyondThePauseLimitStayGuarded) {
  GoDown();
  Answer();
  Deliver(10);
  for (size_t i = 0; i <= kGuardDomainPausesMax; ++i) Refuse(11, format("d{}.test", i));
  Pass();
  Pass(absl::Hours(2));
  EXPECT_EQ(state().pauses.size(), kGuardDomainPausesMax);
  for (size_t i = 0; i <= kGuardDomainPausesMax; ++i) EXPECT_FALSE(Bounces(format("d{}.test", i)));
}

TEST_F(PrimaryMonitorTest, ANewLeaderTakesTheSampleAgain) {
  GoDown();
  Answer();
  Refuse(10);
  ChangeLeader();
  EXPECT_EQ(state().retry_at, now_);
  Pass(absl::Hours(2));
  EXPECT_FALSE(Bounces());
  Refuse(11);
  Pass();
  EXPECT_TRUE(state().paused());
}

TEST_F(PrimaryMonitorTest, TheGuardEndsAfterAnHourAndTheNextOutageStartsAnew) {
  GoDown();
  Answer();
  Deliver(10);
  Pass();
  Pass(absl::Minutes(59));
  EXPECT_FALSE(IsRefusalFinal(state(), "a.test", {now_}));
  Pass(absl::Minutes(1));
  EXPECT_TRUE(IsRefusalFinal(state(), "a.test", {now_}));
  Refuse(1);  // By a node that has not seen the end yet.
  EXPECT_EQ(state().Word(), "up");
  Unreachable();
  Refuse(1);
  EXPECT_FALSE(Bounces());
}

}  // namespace
}  // namespace holdfast::node
