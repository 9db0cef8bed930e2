#include "node/backup_mx/outage/primary_monitor.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <string>
#include <vector>

#include "base/text.h"

namespace holdfast::node {
namespace {

using Told = OutageNotice::Kind;
using Said = ProbedMailbox::Verdict;
using enum ProbedMailbox::Verdict;
using testing::ElementsAre;

class PrimaryMonitorTest : public testing::Test {
 protected:
  void Outcome(std::optional<DeferralKind> deferral, const std::string& address,
               bool known = true) {
    now_ += absl::Milliseconds(1);
    const std::string domain = address.substr(address.find('@') + 1);
    monitor_.OnOutcome({deferral, domain, address, now_, accepted_.value_or(now_), "550 unknown",
                        known, sender_, denied_, "+"},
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
  // The primary's verdicts on the failed address, on another of its domain, and on another domain.
  void ProbeMailboxes(Said failed, Said neighbour, std::optional<Said> other = std::nullopt) {
    now_ += kRefusalRecheck;
    const std::optional<MailboxQuestion> question = monitor_.TakeMailboxProbe(now_);
    ASSERT_TRUE(question);
    MailboxProbe probe{
        *question, {{question->failed, true, false, failed}, {"neighbour", true, true, neighbour}}};
    if (other) probe.mailboxes.push_back({"other", false, true, *other});
    monitor_.OnMailboxProbe(probe, now_);
  }
  std::vector<std::string> Paused() const {
    std::vector<std::string> keys;
    for (const auto& [key, pause] : state().pauses) keys.push_back(key);
    return keys;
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
  std::string sender_ = "s@one.test";
  bool denied_ = true;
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
  ProbeMailboxes(kDeferred, kDeferred);
  Pass(absl::Minutes(15));
  EXPECT_TRUE(state().down());
  Answer();
  Pass(absl::Hours(3));
  EXPECT_EQ(Notices(), std::vector{Told::kDown});
  Deliver(10);
  Pass();
  EXPECT_EQ(Notices(), (std::vector{Told::kDown, Told::kRecovered}));
}

TEST_F(PrimaryMonitorTest, AProbeDoesNotRefuteSystemErrorsForSeveralMailboxes) {
  for (int i = 0; i < 3; ++i) Outcome(DeferralKind::kBroken, format("u{}@a.test", i));
  ProbeMailboxes(kAccepted, kNone);
  Pass(absl::Minutes(15));
  EXPECT_TRUE(state().down());
}

TEST_F(PrimaryMonitorTest, AnOutageEndsIfOnlyMailForAFullMailboxWaits) {
  waiting_["a.test"] = 1;
  GoDown();
  Answer();
  Outcome(DeferralKind::kMailbox, "full@a.test");
  ProbeMailboxes(kNone, kNone);
  Pass();
  EXPECT_EQ(Notices(), (std::vector{Told::kDown, Told::kRecovered}));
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
  ProbeMailboxes(kDeferred, kDeferred);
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

TEST_F(PrimaryMonitorTest, IfOnlySpamWaitsAMailboxProbeEndsTheOutage) {
  GoDown();
  Answer();
  Refuse(500, "a.test", /*known=*/false);
  Pass();
  ProbeMailboxes(kNone, kAccepted);
  Pass();
  EXPECT_EQ(Notices(), (std::vector{Told::kDown, Told::kRecovered}));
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

TEST_F(PrimaryMonitorTest, OneDeferredMailboxIsNoOutageWhetherOrNotAnotherIsKnown) {
  for (const Said neighbour : {kAccepted, kNone}) {
    for (int i = 0; i < 5; ++i) Outcome(DeferralKind::kBroken, "u@a.test");
    ProbeMailboxes(kDeferred, neighbour);
    Outcome(DeferralKind::kBroken, "u@a.test");
    EXPECT_FALSE(monitor_.TakeMailboxProbe(now_)) << "once in an interval";
    Pass(absl::Hours(1));
    EXPECT_EQ(state(), PrimaryState());
  }
}

TEST_F(PrimaryMonitorTest, ADeferredDomainHasAFaultAndItsPrimaryStaysUp) {
  Outcome(DeferralKind::kBroken, "u@a.test");
  ProbeMailboxes(kDeferred, kDeferred, kNone);
  Pass(absl::Minutes(15));
  EXPECT_EQ(state(), PrimaryState());
  ProbeMailboxes(kDeferred, kDeferred, kNone);
  Pass();
  EXPECT_TRUE(state().faults.contains("a.test"));
  EXPECT_EQ(state().Word(), "up");
}

TEST_F(PrimaryMonitorTest, TheExpiryWarningIsSentWhileTheNetworkIsSuspected) {
  context_.suspects_network = true;
  context_.expiring = {1};
  GoDown();
  EXPECT_EQ(Notices(), std::vector{Told::kExpiry});
}

TEST_F(PrimaryMonitorTest, OneRefusedMailboxPausesNothingAndIsRefutedOnlyInItsDomain) {
  for (int i = 0; i < 100; ++i) Outcome(DeferralKind::kDoubted, format("gone+{}@a.test", i));
  const absl::Time refused = now_;
  ProbeMailboxes(kNone, kNone, kAccepted);
  Deliver(1, "b.test");
  Outcome(std::nullopt, "postmaster@a.test");
  EXPECT_EQ(state(), PrimaryState());
  Deliver(1);
  EXPECT_GE(state().refuted.at(NameHash("a.test")), refused);
}

TEST_F(PrimaryMonitorTest, AProbeDoesNotRefuteRefusalsAfterTheContent) {
  for (int round = 0; round < 2; ++round) {
    EXPECT_EQ(state(), PrimaryState());
    for (const char* to : {"ann@a.test", "bob@a.test"}) Outcome(DeferralKind::kDoubted, to);
    ProbeMailboxes(kAccepted, kNone);
  }
  EXPECT_THAT(Paused(), ElementsAre("a.test"));
  monitor_.OnResumed("a.test", now_, /*passed=*/true);
  EXPECT_TRUE(IsPrimaryTrusted(state(), "b.test", kNotYet));
}

TEST_F(PrimaryMonitorTest, UnrecognizedWordsPauseOnlyIfASecondSenderGetsThem) {
  denied_ = false;
  for (const Said neighbour : {kNone, kRefused}) {
    EXPECT_EQ(state(), PrimaryState());
    for (const char* to : {"ann@a.test", "bob@a.test"}) Outcome(DeferralKind::kDoubted, to);
    ProbeMailboxes(kNone, neighbour);
  }
  EXPECT_THAT(Paused(), ElementsAre("a.test"));
}

TEST_F(PrimaryMonitorTest, DomainsWithOneMailboxEachPauseTheirPrimary) {
  Outcome(DeferralKind::kDoubted, "info@a.test");
  monitor_.OnMailboxProbe(
      {*monitor_.TakeMailboxProbe(now_),
       {{"info@b.test", false, true, kUnknown}, {"info@c.test", false, true, kUnknown}}},
      now_);
  EXPECT_THAT(Paused(), ElementsAre(""));
}

TEST_F(PrimaryMonitorTest, AProbeFromABlockedNodeIsNoEvidence) {
  for (const char* to : {"ann@a.test", "bob@a.test"}) Outcome(DeferralKind::kDoubted, to);
  ProbeMailboxes(kRelayRefused, kRelayRefused);
  Outcome(DeferralKind::kBroken, "eve@b.test");
  monitor_.OnMailboxProbe({*monitor_.TakeMailboxProbe(now_), {}, false}, now_);
  EXPECT_EQ(state(), PrimaryState());
}

TEST_F(PrimaryMonitorTest, AProbeRefutesManyDeletedMailboxes) {
  for (int i = 0; i < 30; ++i) Outcome(DeferralKind::kDoubted, format("gone{}@a.test", i));
  const absl::Time refused = now_;
  ProbeMailboxes(kNone, kAccepted);
  EXPECT_THAT(Paused(), ElementsAre());
  EXPECT_EQ(state().refuted.at(NameHash("a.test")), refused);
}

TEST_F(PrimaryMonitorTest, APauseOfADomainDoesNotRestartOnOldEvidence) {
  Outcome(DeferralKind::kDoubted, "ann@a.test");
  const absl::Time old = now_;
  ProbeMailboxes(kNone, kUnknown, kNone);
  Pass();
  EXPECT_THAT(Paused(), ElementsAre("a.test"));
  EXPECT_FALSE(Bounces());
  monitor_.OnResumed("a.test", now_);
  monitor_.OnOutcome({DeferralKind::kRefused, "a.test", "bob@a.test", old, old, "550", true}, now_);
  Pass(absl::Minutes(1));
  EXPECT_FALSE(monitor_.TakeMailboxProbe(now_));
  EXPECT_FALSE(Bounces());
  Deliver(1);
  Pass();
  EXPECT_TRUE(Bounces());
  Refuse(2);
  ProbeMailboxes(kNone, kNone);
  Pass(absl::Minutes(5));
  EXPECT_THAT(Paused(), ElementsAre("a.test"));
  EXPECT_THAT(Notices(), ElementsAre(Told::kPaused, Told::kRecovered)) << "once in an hour";
  Pass(absl::Hours(1));
  EXPECT_EQ(Notices().back(), Told::kPaused);
}

TEST_F(PrimaryMonitorTest, ThePrimaryIsPausedForSeveralDomainsUnlessATrialHasPassed) {
  GoDown();
  Answer();
  ChangeLeader();
  EXPECT_EQ(state().retry_at, now_);
  Refuse(11);
  ProbeMailboxes(kNone, kUnknown, kUnknown);
  ASSERT_THAT(Paused(), ElementsAre(""));
  EXPECT_EQ(state().PauseFor("b.test")->until, now_ + kGuardPause);
  Pass();
  Deliver(1, "c.test");
  monitor_.OnResumed("", now_);
  Refuse(2);
  ProbeMailboxes(kNone, kUnknown, kUnknown);
  EXPECT_THAT(Paused(), ElementsAre("a.test"));
}

TEST_F(PrimaryMonitorTest, WithoutKnownRecipientsRefusingTwentyPausesAfterAnUnrecordedOutage) {
  Refuse(19, "a.test", /*known=*/false);
  ProbeMailboxes(kNone, kNone);
  EXPECT_THAT(Paused(), ElementsAre());
  Pass(absl::Minutes(1));
  Refuse(20, "a.test", /*known=*/false);
  ProbeMailboxes(kNone, kNone);
  EXPECT_THAT(Paused(), ElementsAre("a.test"));
}

TEST_F(PrimaryMonitorTest, DomainsBeyondThePauseLimitStayGuarded) {
  for (size_t i = 0; i <= kGuardDomainPausesMax; ++i) {
    Refuse(2, format("d{}.test", i));
    ProbeMailboxes(kNone, kNone, kAccepted);
  }
  Pass(absl::Hours(2));
  EXPECT_EQ(state().pauses.size(), kGuardDomainPausesMax);
  EXPECT_THAT(Notices(), ElementsAre(Told::kPaused));
  for (size_t i = 0; i <= kGuardDomainPausesMax; ++i) EXPECT_FALSE(Bounces(format("d{}.test", i)));
}

TEST_F(PrimaryMonitorTest, ANewLeaderRetriesRefusedMailWhenItsProbeSucceeds) {
  Outcome(DeferralKind::kRelay, "u@a.test");
  ProbeMailboxes(kRelayRefused, kRelayRefused, kRelayRefused);
  Pass(absl::Hours(1));
  EXPECT_NE(state().FaultFor("b.test"), nullptr);
  EXPECT_EQ(state().retry_at, kNotYet);
  ChangeLeader();
  ProbeMailboxes(kNone, kAccepted);
  EXPECT_EQ(state().retry_at, now_);
  Deliver(1);
  Pass();
  EXPECT_THAT(Notices(), ElementsAre(Told::kRefusing, Told::kRecovered));
}

TEST_F(PrimaryMonitorTest, OnlyTheSameSenderEndsAFaultThatProbesDoNotSee) {
  Outcome(DeferralKind::kRelay, "u@a.test");
  sender_ = "s@other.test";
  Deliver(1);
  ProbeMailboxes(kAccepted, kNone);
  Deliver(1);
  EXPECT_TRUE(state().faults.contains("a.test"));
  sender_ = "t@One.test";
  Deliver(1);
  EXPECT_TRUE(state().faults.empty());
}

TEST_F(PrimaryMonitorTest, ARefusalOfRelayingForOneAddressIsNoFault) {
  Outcome(DeferralKind::kRelay, "forwarded@a.test");
  ProbeMailboxes(kRelayRefused, kAccepted);
  EXPECT_EQ(state(), PrimaryState());
}

TEST_F(PrimaryMonitorTest, LearnsNoOffersFromAReturningPrimary) {
  ASSERT_TRUE(monitor_.TakeOffersProbe(now_));
  monitor_.OnOffers({5000, true}, now_);
  GoDown();
  Answer();
  EXPECT_FALSE(monitor_.TakeOffersProbe(now_));
  monitor_.OnOffers({1000, false}, now_);
  EXPECT_EQ(state().offers, (PrimaryLimits{5000, true}));
}

}  // namespace
}  // namespace holdfast::node
