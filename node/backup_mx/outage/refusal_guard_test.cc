#include "node/backup_mx/outage/refusal_guard.h"

#include <gtest/gtest.h>

namespace holdfast::node {
namespace {

class RefusalGuardTest : public testing::Test {
 protected:
  RefusalGuardTest() {
    unit_.set_destination("a.test");
    unit_.set_accepted_us(absl::ToUnixMicros(now_ - absl::Seconds(1)));
    unit_.add_recipients()->set_recipient(3);
    report_.started = report_.ended = now_;
    smtp::RecipientOutcome& outcome = report_.outcomes.emplace_back();
    outcome.outcome = smtp::OutcomeClass::kPermanent;
    outcome.answer = {550, {5, 1, 1}, {std::string(5000, 'x')}, true};
  }
  void LastAttempt(uint32_t code, std::string_view text) {
    unit_.set_attempts(1);
    unit_.set_last_started_us(absl::ToUnixMicros(now_ - absl::Minutes(5)));
    unit_.mutable_recipients(0)->set_code(code);
    unit_.mutable_recipients(0)->set_text(std::string(text));
  }
  void Returned(bool passed) {
    state_.phase = PrimaryPhase::kReturning;
    state_.returned_at = now_ - absl::Minutes(10);
    state_.guard_until = now_ + absl::Minutes(50);
    state_.passed = passed;
    if (passed) state_.passed_domains = {NameHash("a.test")};
  }
  std::optional<AttemptReport> Guard() {
    AttemptFacts facts(report_);
    GuardRefusals(view_, unit_, {{3, {}}}, &facts);
    AttemptVerdict verdict = Decide(facts);
    if (verdict.recipients[0].rule == OutcomeRule::kPermanent) return std::nullopt;
    ruling_ = verdict.recipients[0];
    return verdict.report;
  }

  const absl::Time now_ = absl::FromUnixSeconds(1'800'000'000);
  PrimaryState state_;
  GuardView view_{state_, {}};
  queue::rows::UnitRow unit_;
  AttemptReport report_;
  RecipientRuling ruling_;
};

TEST_F(RefusalGuardTest, ARefusalIsFinalWithoutAnOutage) {
  EXPECT_FALSE(Guard());
  LastAttempt(450, "greylisted");
  EXPECT_FALSE(Guard());
}

TEST_F(RefusalGuardTest, AGuardedRefusalNeitherBouncesNorExpires) {
  state_.phase = PrimaryPhase::kFailing;
  const std::optional<AttemptReport> guarded = Guard();
  ASSERT_TRUE(guarded);
  EXPECT_EQ(guarded->outcomes[0].outcome, smtp::OutcomeClass::kTemporary);
  EXPECT_TRUE(guarded->postpones_expiry);
  EXPECT_EQ(ruling_.rule, OutcomeRule::kPrimaryReturning);
}

TEST_F(RefusalGuardTest, APrimaryThatIsMissingFromDnsIsUnreachable) {
  report_.outcomes[0].phase = smtp::Phase::kRoute;
  const std::optional<AttemptReport> guarded = Guard();
  ASSERT_TRUE(guarded);
  EXPECT_EQ(guarded->outcomes[0].outcome, smtp::OutcomeClass::kTemporary);
  EXPECT_FALSE(guarded->postpones_expiry);
}

TEST_F(RefusalGuardTest, AFailureThatOnlyThisNodeKnowsIsEnough) {
  view_.failed_at = now_ - absl::Milliseconds(1);
  EXPECT_TRUE(Guard());
  state_.returned_at = view_.failed_at;
  EXPECT_FALSE(Guard());
}

TEST_F(RefusalGuardTest, TheMessageItselfRemembersTheOutage) {
  LastAttempt(0, "connection refused");
  EXPECT_TRUE(Guard());
  LastAttempt(550, kGuardRemark);
  EXPECT_TRUE(Guard());
  unit_.set_attempts(0);
  unit_.set_accepted_us(absl::ToUnixMicros(now_ - absl::Hours(1)));
  EXPECT_TRUE(Guard());
}

TEST_F(RefusalGuardTest, AfterASuccessARefusalIsTemporaryOnce) {
  Returned(/*passed=*/true);
  EXPECT_TRUE(Guard());
  LastAttempt(550, kGuardRemark);
  EXPECT_FALSE(Guard());
  unit_.set_destination("undecided.test");
  EXPECT_TRUE(Guard());
}

TEST_F(RefusalGuardTest, AnUndecidedPrimaryLetsMailExpireInTheEnd) {
  Returned(/*passed=*/false);
  LastAttempt(550, kGuardRemark);
  EXPECT_TRUE(Guard()->postpones_expiry);
  state_.guard_until = now_;
  EXPECT_FALSE(Guard()->postpones_expiry);
}

TEST_F(RefusalGuardTest, ANodeBehindTheControlLogDefersWithoutStartingAGuard) {
  view_.current = false;
  const std::optional<AttemptReport> guarded = Guard();
  ASSERT_TRUE(guarded);
  EXPECT_EQ(ruling_.rule, OutcomeRule::kPrimaryUnknown);
}

TEST_F(RefusalGuardTest, AKnownRecipientIsDeferredUntilALaterSuccessOrForAnHour) {
  view_.is_known = [](std::string_view) { return true; };
  const std::optional<AttemptReport> first = Guard();
  ASSERT_TRUE(first);
  EXPECT_EQ(first->wait, kRefusalRecheck);
  LastAttempt(550, "User unknown");
  unit_.mutable_recipients(0)->set_rule(std::string(RuleName(*ruling_.rule)));
  unit_.mutable_recipients(0)->set_final_after_us(absl::ToUnixMicros(ruling_.final_after));
  state_.refuted[NameHash("a.test")] = now_ - absl::Minutes(6);
  report_.ended = now_ + absl::Minutes(59);
  EXPECT_TRUE(Guard());
  report_.ended = now_ + absl::Hours(1);
  EXPECT_FALSE(Guard());
  report_.ended = now_;
  state_.refuted[NameHash("a.test")] = now_ - absl::Minutes(5);
  EXPECT_FALSE(Guard());
  LastAttempt(550, "Nein");
  EXPECT_TRUE(Guard()) << "these words may be about the sender or this node";
}

}  // namespace
}  // namespace holdfast::node
