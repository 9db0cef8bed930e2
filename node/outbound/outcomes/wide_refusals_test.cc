#include "node/outbound/limits/pause_lookup.h"
#include "node/outbound/outcomes/pause_evidence.h"
#include "node/outbound/outcomes/refusals_fixture.h"

namespace holdfast::node {
namespace {

TEST_F(WideRefusalsTest, ARefusalIsFinalAfterAnHourOrASuccessOfTheSameSender) {
  const Task idle = Mail("idle.test"), refuted = Mail(), other = Mail();
  EXPECT_EQ(Attempt(idle, kListedReply), "deferred");
  EXPECT_EQ(Attempt(refuted, kListedReply), "deferred");
  other->mailer.sender = "ann@other.test";
  Attempt(other, "");
  EXPECT_EQ(Attempt(refuted, kListedReply), "deferred");
  Attempt(Mail(), "");
  EXPECT_EQ(Attempt(refuted, kListedReply), "final");
  clock_.Advance(absl::Minutes(59));
  EXPECT_EQ(Attempt(idle, kListedReply), "deferred");
  clock_.Advance(absl::Minutes(1));
  EXPECT_EQ(Attempt(idle, kListedReply), "final");
  EXPECT_EQ(Attempt(Mail(), "Relay access denied"), "final") << "the host was found by MX";
}

TEST_F(WideRefusalsTest, EachWiderScopeNeedsIndependentEvidence) {
  for (int i = 0; i < 30; ++i) Attempt(Mail("a.test", "ann"), kListedReply);
  EXPECT_EQ(InForce(), "");
  Attempt(Mail(), "");
  Refuse(4);
  EXPECT_EQ(InForce(), "");
  Refuse(1);
  Refuse(1, "b.test");
  EXPECT_EQ(InForce(), "[a.test]");
  Refuse(1, "c.test");
  EXPECT_EQ(InForce(), "[a.test][next hop mx.test]");
}

TEST_F(WideRefusalsTest, UnrecognizedRefusalsCountOnlyForKnownRecipients) {
  for (const char* local : {"a", "b", "c", "d", "e"}) Attempt(Mail("a.test", local), "");
  Refuse(30, "a.test", kForeignReply);
  for (const char* local : {"a", "b", "c", "d"}) {
    EXPECT_EQ(Attempt(Mail("a.test", local), kForeignReply), "final");
  }
  EXPECT_EQ(Attempt(Mail("a.test", "e"), kForeignReply), "deferred");
  EXPECT_EQ(InForce(), "[sender @shop.test at a.test]");
}

TEST_F(WideRefusalsTest, TheReplyAtTheSecondNodeDecidesBetweenAddressAndSender) {
  path_.addresses = {"192.0.2.1", "192.0.2.2", "192.0.2.3"};
  path_.own = "192.0.2.1";
  for (int i = 0; i < 10; ++i) {
    const Task task = Mail(i < 5 ? "a.test" : "b.test");
    path_.used = path_.own;
    EXPECT_EQ(Attempt(task, kListedReply), "moves");
    path_.used = "192.0.2.2";
    EXPECT_EQ(Attempt(task, i < 5 ? "" : kListedReply), i < 5 ? "final" : "deferred");
  }
  EXPECT_EQ(InForce(), "[sender @shop.test at b.test][address 192.0.2.1 at a.test]");
}

TEST_F(WideRefusalsTest, TrialsGoOnWithoutBouncesAndWithoutExtendingExpiry) {
  Refuse(5);
  const absl::Time begun = clock_.Now();
  clock_.Advance(absl::Minutes(1));
  for (int i = 0; i < 40; ++i) {
    const Task task = Mail();
    ASSERT_TRUE(BecomesTrial(task));
    ASSERT_EQ(Attempt(task, kListedReply), "deferred");
    ASSERT_FALSE(BecomesTrial(Mail()));
    clock_.Advance(absl::Minutes(14));
  }
  const auto paused = PausedTimesOf(*policy_.Current(), next_hops_, "a.test", {});
  EXPECT_EQ(paused->After(begun, absl::Hours(24)), begun + absl::Hours(28));
  const Task task = Mail();
  ASSERT_TRUE(BecomesTrial(task));
  EXPECT_EQ(Attempt(task, "User unknown"), "final");
  EXPECT_EQ(TheOnlyPause().Opens(), clock_.Now() + PauseTrials::kRepeatAfter);
}

TEST_F(WideRefusalsTest, TheClusterMakesOneTrialAndPrefersUntriedMail) {
  Refuse(5);
  clock_.Advance(absl::Minutes(1));
  PauseTrials other_node(env_, next_hops_, path_of_);
  const Task tried = Mail(), untried = Mail(), elsewhere = Mail();
  tried->attempts_before = 1;
  int released = 0;
  for (const Task& task : {tried, untried}) trials_.Await(task, [&] { ++released; });
  other_node.Await(elsewhere, [&] { ++released; });
  for (int i = 0; i < 2; ++i) {
    clock_.Advance(absl::Seconds(1));
    trials_.Tick();
    other_node.Tick();
    Commit();
  }
  EXPECT_EQ(released, 3);
  EXPECT_TRUE(trials_.IsTrial(untried->attempt_id));
  EXPECT_FALSE(trials_.IsTrial(tried->attempt_id) || other_node.IsTrial(elsewhere->attempt_id));
}

TEST_F(WideRefusalsTest, AfterASuccessDeliveryRampsUpAndTheSameRefusalRestoresThePause) {
  const Task early = Mail("a.test", "early"), first = Mail();
  Attempt(early, kListedReply);
  Refuse(4);
  Attempt(Mail("a.test", "early"), "");
  EXPECT_EQ(InForce(), "");
  int started = 0;
  for (const Task& task : {first, early, Mail(), Mail()}) trials_.Await(task, [&] { ++started; });
  EXPECT_EQ(started, 1);
  Attempt(first, "");
  EXPECT_EQ(started, 3);
  EXPECT_EQ(Attempt(early, kListedReply), "deferred");
  EXPECT_EQ(InForce(), "[a.test]");
}

TEST_F(WideRefusalsTest, MailOutsideTheEvidenceIsTriedEachMinute) {
  for (const char* local : {"a", "b", "c", "a", "b"}) Attempt(Mail("a.test", local), kListedReply);
  for (int minute = 0; minute < 20; ++minute) {
    clock_.Advance(absl::Minutes(1));
    const Task within = Mail("a.test", "c"), outside = Mail();
    if (minute > 0) {
      ASSERT_FALSE(BecomesTrial(within));
      ASSERT_TRUE(within->postponed_until) << "it would keep its place before other mail";
    }
    ASSERT_TRUE(BecomesTrial(outside)) << minute;
    Attempt(outside, kListedReply);
    ASSERT_FALSE(BecomesTrial(Mail()));
  }
}

TEST_F(WideRefusalsTest, TrialsBecomeRareWhileAnMxHostDefersOurAddress) {
  code_ = 450;
  Refuse(5);
  int trials = 0;
  for (int minute = 0; minute < 60; ++minute) {
    clock_.Advance(absl::Minutes(1));
    const Task task = Mail();
    if (!BecomesTrial(task)) continue;
    ++trials;
    Attempt(task, kListedReply);
  }
  EXPECT_GE(trials, 5);
  EXPECT_LE(trials, 7);
}

// The pauses of hosted domains and mass failures begin without evidence.
TEST_F(WideRefusalsTest, ARefusedTrialDoesNotTakeTheNextOneToo) {
  PauseStore(env_).Begin({.place = "a.test"}, absl::Hours(4), "",
                         PauseTest{.cause = smtp::ReplyCause::kNoSuchRecipient});
  Commit();
  const Task unknown = Mail();
  clock_.Advance(absl::Minutes(1));
  ASSERT_TRUE(BecomesTrial(unknown));
  EXPECT_EQ(Attempt(unknown, "Mailbox unavailable: Fach fehlt"), "deferred");
  clock_.Advance(absl::Minutes(1));
  EXPECT_FALSE(BecomesTrial(unknown));
  EXPECT_TRUE(BecomesTrial(Mail()));
}

TEST_F(WideRefusalsTest, MailboxesWithinTheEvidenceTakeTurns) {
  for (const char* local : {"b", "c", "a", "b", "c"}) Attempt(Mail("a.test", local), kListedReply);
  for (const char* next : {"a", "b", "c", "a"}) {
    const auto turn = [&](const char* local) {
      return TurnOf(*Mail("a.test", local), *TheOnlyPause().test);
    };
    ASSERT_EQ((turn("a") > turn(next)) + (turn("b") > turn(next)) + (turn("c") > turn(next)), 2);
    clock_.Advance(turn(next) - clock_.Now());
    const Task task = Mail("a.test", next);
    ASSERT_TRUE(BecomesTrial(task));
    Attempt(task, kListedReply);
  }
}

TEST_F(WideRefusalsTest, RefusalsWithinTheEvidenceDoNotWidenANarrowedPause) {
  for (const char* domain : {"a.test", "b.test", "c.test"}) Refuse(2, domain);
  ASSERT_EQ(InForce(), "[next hop mx.test]");
  Attempt(Mail("good.test"), "");
  for (const char* domain : {"a.test", "b.test", "c.test", "d.test"}) Refuse(3, domain);
  EXPECT_EQ(InForce(), "");
  Refuse(2);
  EXPECT_EQ(InForce(), "[a.test]");
  Refuse(1, "good.test");
  EXPECT_EQ(InForce(), "[a.test][next hop mx.test]");
}

TEST_F(WideRefusalsTest, ABackupMxPausesNoOtherHost) {
  remote_ = "backup.test [192.0.2.26]:25";
  for (const char* domain : {"a.test", "b.test", "c.test"}) Refuse(3, domain);
  EXPECT_EQ(InForce(), "");
}

TEST_F(WideRefusalsTest, MailForThePostmasterEndsNoPause) {
  Refuse(5);
  clock_.Advance(absl::Minutes(1));
  const Task task = Mail("a.test", "Postmaster");
  ASSERT_TRUE(BecomesTrial(task));
  Attempt(task, "");
  EXPECT_EQ(TheOnlyPause().Opens(), clock_.Now() + PauseTrials::kRepeatAfter);
}

TEST_F(WideRefusalsTest, AResumedPauseNeedsNewEvidence) {
  Refuse(9);
  PauseStore writer(env_);
  writer.End(TheOnlyPause(), "resumed");
  Commit();
  Refuse(4);
  EXPECT_EQ(InForce(), "");
  Refuse(1);
  EXPECT_EQ(InForce(), "[a.test]");
}

TEST_F(WideRefusalsTest, ALongSeriesOfRefusedContentPausesOnlyBulkMail) {
  constexpr char kLink[] = "Message rejected: URL example.com is listed in Spamhaus DBL";
  phase_ = smtp::Phase::kFinalDot;
  Refuse(30, "a.test", kLink);
  for (int i = 1; i <= 40; ++i) {
    const Task task = Mail();
    task->mailer.subqueue.stream = "news";
    task->mailer.subqueue.bulk = true;
    ASSERT_EQ(Attempt(task, i == 20 ? "" : kLink), i < 40 ? "final" : "deferred") << i;
  }
  EXPECT_EQ(TheOnlyPause().mail.sender, "@shop.test");
  EXPECT_EQ(TheOnlyPause().mail.stream, "news");
}

}  // namespace
}  // namespace holdfast::node
