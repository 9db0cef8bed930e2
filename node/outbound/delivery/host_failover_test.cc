#include "node/outbound/delivery/host_failover.h"

#include <gtest/gtest.h>

#include <utility>

namespace holdfast::node {
namespace {

using smtp::About;
using smtp::OutcomeClass;
using smtp::Phase;

const absl::Time kStart = absl::FromUnixSeconds(1'800'000'000);

smtp::RecipientOutcome HostOutcome(OutcomeClass outcome, Phase phase, bool elsewhere, int code = 0,
                                   About about = About::kMessage) {
  smtp::RecipientOutcome made;
  made.outcome = outcome;
  made.phase = phase;
  made.answer.code = code;
  made.about = about;
  made.elsewhere = elsewhere;
  made.retry_now = outcome == OutcomeClass::kNotAttempted;
  return made;
}

smtp::RecipientOutcome Deferred(int code, Phase phase = Phase::kMail) {
  return HostOutcome(OutcomeClass::kTemporary, phase, true, code);
}

smtp::RecipientOutcome Blocked(int code, Phase phase = Phase::kMail) {
  return HostOutcome(OutcomeClass::kPermanent, phase, true, code, About::kAddress);
}

const smtp::RecipientOutcome kDelivered =
    HostOutcome(OutcomeClass::kDelivered, Phase::kFinalDot, false, 250);
const smtp::RecipientOutcome kUnknownUser =
    HostOutcome(OutcomeClass::kPermanent, Phase::kRcpt, false, 550, About::kRecipient);

// Reports a transaction with all due recipients.
void Say(HostFailover& failover, const std::string& host,
         std::vector<smtp::RecipientOutcome> outcomes) {
  smtp::TransactionResult result;
  result.recipients = std::move(outcomes);
  const std::vector<size_t> due = failover.Due();
  ASSERT_EQ(due.size(), result.recipients.size());
  failover.OnTransaction(host, due, result);
}

smtp::SessionFailure NoSession(OutcomeClass outcome, int code) {
  smtp::SessionFailure failure;
  failure.outcome = outcome;
  failure.phase = Phase::kGreeting;
  failure.answer.code = code;
  return failure;
}

TEST(HostFailoverTest, WhatIsOpenGoesToTheNextHostAndNothingElse) {
  HostFailover failover(3, kStart);
  Say(failover, "mx1", {kDelivered, Deferred(450, Phase::kRcpt), kUnknownUser});
  EXPECT_TRUE(failover.Due().empty());
  ASSERT_TRUE(failover.WantsNextHost(kStart));
  failover.NextHost();
  EXPECT_EQ(failover.Due(), (std::vector<size_t>{1}));
  Say(failover, "mx2", {kDelivered});
  EXPECT_FALSE(failover.WantsNextHost(kStart));
  EXPECT_FALSE(failover.open());
  EXPECT_EQ(failover.outcomes()[1].outcome, OutcomeClass::kDelivered);
  EXPECT_EQ(failover.outcomes()[2].answer.code, 550);
}

TEST(HostFailoverTest, WhoDidNotFitIsDueAtTheSameHost) {
  HostFailover failover(2, kStart);
  Say(failover, "mx1", {kDelivered, HostOutcome(OutcomeClass::kNotAttempted, Phase::kRcpt, false)});
  EXPECT_FALSE(failover.WantsNextHost(kStart));
  EXPECT_EQ(failover.Due(), (std::vector<size_t>{1}));
}

TEST(HostFailoverTest, ARefusalOfOurAddressIsFinalOnlyIfAllSaySo) {
  HostFailover all(1, kStart);
  Say(all, "mx1", {Blocked(550)});
  ASSERT_TRUE(all.WantsNextHost(kStart));
  all.NextHost();
  Say(all, "mx2", {Blocked(554)});
  EXPECT_EQ(all.outcomes()[0].outcome, OutcomeClass::kPermanent);
  EXPECT_EQ(all.outcomes()[0].answer.code, 554);

  // A host that could not be tried might have accepted the mail.
  HostFailover some(1, kStart);
  Say(some, "mx1", {Blocked(550)});
  some.NextHost();
  some.OnNoSession("mx2", NoSession(OutcomeClass::kTemporary, 451));
  EXPECT_EQ(some.outcomes()[0].outcome, OutcomeClass::kTemporary);

  HostFailover unasked(1, kStart);
  Say(unasked, "mx1", {Blocked(550)});
  EXPECT_TRUE(unasked.OpenElsewhere(/*skipped_hosts=*/true)[0]);
  EXPECT_FALSE(all.OpenElsewhere(/*skipped_hosts=*/false)[0]);
}

TEST(HostFailoverTest, AFailingHostDoesNotHideThatAnotherRefusesOurAddress) {
  smtp::RecipientOutcome listed = Blocked(554);
  listed.answer.meaning.cause = smtp::ReplyCause::kClientAddress;
  listed.answer.meaning.certain = true;
  for (const smtp::ReplyCause cause : {smtp::ReplyCause::kServer, smtp::ReplyCause::kGreylisting}) {
    smtp::RecipientOutcome deferred = Deferred(451, Phase::kRcpt);
    deferred.answer.meaning.cause = cause;
    for (const bool is_first : {true, false}) {
      HostFailover failover(1, kStart);
      Say(failover, "mx1", {is_first ? listed : deferred});
      failover.NextHost();
      Say(failover, "mx2", {is_first ? deferred : listed});
      EXPECT_EQ(failover.outcomes()[0].answer.code, cause == smtp::ReplyCause::kServer ? 554 : 451);
      EXPECT_TRUE(failover.OpenElsewhere(/*skipped_hosts=*/false)[0]);
    }
  }
}

TEST(HostFailoverTest, TheHostsHaveNotFailedIfOneRefusesOnlyThisMail) {
  smtp::RecipientOutcome spf = Blocked(550, Phase::kRcpt);
  spf.answer.meaning.cause = smtp::ReplyCause::kSpf;
  spf.answer.meaning.certain = true;
  const auto closing = HostOutcome(OutcomeClass::kTemporary, Phase::kRcpt, true, 421, About::kHost);
  for (const smtp::RecipientOutcome& refusal : {spf, Deferred(450, Phase::kRcpt)}) {
    for (const bool is_first : {true, false}) {
      HostFailover failover(1, kStart);
      Say(failover, "mx1", {is_first ? refusal : closing});
      failover.NextHost();
      Say(failover, "mx2", {is_first ? closing : refusal});
      EXPECT_FALSE(failover.hosts_failed()) << refusal.answer.code;
    }
  }
}

TEST(HostFailoverTest, TheAnswerThatGotFurthestIsKept) {
  HostFailover failover(1, kStart);
  Say(failover, "mx1", {Deferred(450, Phase::kRcpt)});
  failover.NextHost();
  failover.OnNoSession("mx2", NoSession(OutcomeClass::kTemporary, 421));
  EXPECT_EQ(failover.outcomes()[0].answer.code, 450);
  EXPECT_EQ(failover.remote(), "mx1");
  EXPECT_FALSE(failover.hosts_failed());
}

TEST(HostFailoverTest, InDoubtIsTheLastWord) {
  HostFailover failover(1, kStart);
  Say(failover, "mx1", {HostOutcome(OutcomeClass::kInDoubt, Phase::kFinalDot, false)});
  EXPECT_FALSE(failover.WantsNextHost(kStart));
  EXPECT_FALSE(failover.open());
}

TEST(HostFailoverTest, IsBounded) {
  // A second host is tried however long the first one took.
  HostFailover slow(1, kStart);
  Say(slow, "mx1", {Deferred(451)});
  EXPECT_TRUE(slow.WantsNextHost(kStart + absl::Hours(1)));
  slow.NextHost();
  Say(slow, "mx2", {Deferred(451)});
  EXPECT_TRUE(slow.WantsNextHost(kStart + absl::Minutes(1)));
  EXPECT_FALSE(slow.WantsNextHost(kStart + absl::Hours(1)));

  HostFailover large(1, kStart);
  Say(large, "mx1", {Deferred(451, Phase::kFinalDot)});
  EXPECT_TRUE(large.WantsNextHost(kStart));
  large.NextHost();
  Say(large, "mx2", {Deferred(451, Phase::kFinalDot)});
  EXPECT_FALSE(large.WantsNextHost(kStart));

  HostFailover fast(1, kStart);
  const auto slow_down =
      HostOutcome(OutcomeClass::kTemporary, Phase::kMail, true, 421, About::kPace);
  Say(fast, "mx1", {slow_down});
  EXPECT_TRUE(fast.WantsNextHost(kStart));
  fast.NextHost();
  Say(fast, "mx2", {slow_down});
  EXPECT_FALSE(fast.WantsNextHost(kStart));
  EXPECT_TRUE(fast.hosts_failed());
}

TEST(HostFailoverTest, AnInterruptionLeavesWhatIsDecided) {
  HostFailover failover(2, kStart);
  Say(failover, "mx1", {kUnknownUser, Deferred(451)});
  failover.Interrupt();
  EXPECT_EQ(failover.outcomes()[0].outcome, OutcomeClass::kPermanent);
  EXPECT_EQ(failover.outcomes()[1].outcome, OutcomeClass::kNotAttempted);
}

}  // namespace
}  // namespace holdfast::node
