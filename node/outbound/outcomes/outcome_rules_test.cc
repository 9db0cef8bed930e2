// The rules whose facts tests/outcomes does not produce.
#include "node/outbound/outcomes/outcome_rules.h"

#include <gtest/gtest.h>

#include "smtp/client/answer.h"

namespace holdfast::node {
namespace {

TEST(OutcomeRulesTest, ADomainThatAcceptedMailLatelyHasAnHourFromItsFirstFailure) {
  const absl::Time start = absl::FromUnixSeconds(1'700'000'000);
  AttemptReport report;
  report.ended = start;
  report.outcomes.push_back({smtp::OutcomeClass::kPermanent, smtp::Phase::kRoute, {}});
  AttemptFacts facts(report);
  facts.first_retry = absl::Minutes(7);
  EXPECT_EQ(Decide(facts).recipients[0].rule, OutcomeRule::kPermanent);
  facts.is_known_domain = true;
  for (int i = 0; i < 100 && Decide(facts).recipients[0].rule == OutcomeRule::kKnownDomain; ++i) {
    const AttemptVerdict verdict = Decide(facts);
    facts.domain_awaited_until = verdict.recipients[0].final_after;
    facts.is_known_domain = i != 1;  // Neither a restart nor other deliveries move the deadline.
    report.ended += verdict.report.wait;
  }
  EXPECT_EQ(report.ended, start + absl::Hours(1));
}

TEST(OutcomeRulesTest, ARefusalIsNotFinalWhileAnotherHostMayAccept) {
  AttemptReport report;
  report.outcomes.assign(2, {smtp::OutcomeClass::kPermanent, smtp::Phase::kMail, {}});
  report.open_elsewhere = {true, false};
  const AttemptVerdict verdict = Decide(AttemptFacts(report));
  EXPECT_EQ(verdict.recipients[0].rule, OutcomeRule::kOtherHost);
  EXPECT_EQ(verdict.report.outcomes[0].outcome, smtp::OutcomeClass::kTemporary);
  EXPECT_EQ(verdict.report.outcomes[1].outcome, smtp::OutcomeClass::kPermanent);
}

TEST(OutcomeRulesTest, TheWaitForOneRecipientCostsAnotherNoRetryStep) {
  AttemptReport report;
  report.outcomes = {{smtp::OutcomeClass::kTemporary, smtp::Phase::kRcpt, {}},
                     {smtp::OutcomeClass::kPermanent, smtp::Phase::kRcpt, {}}};
  AttemptFacts facts(report);
  EXPECT_FALSE(Decide(facts).report.is_extra);
  facts.recipients[1].is_unproven = true;
  facts.unproven = UnprovenFacts();
  facts.unproven->wait = absl::Seconds(1);
  EXPECT_EQ(Decide(facts).report.wait, absl::Seconds(1));
  EXPECT_TRUE(Decide(facts).report.is_extra);
}

TEST(OutcomeRulesTest, ASettingIsAtFaultOnlyIfItIsInUse) {
  for (const char* text :
       {"Transaction failed: Duplicate header 'DKIM-Signature'.",
        "Multiple DKIM signatures are not allowed", "5.7.29 Not sent over TLS"}) {
    smtp::ReceivedReply reply;
    reply.code = 554;
    reply.lines = {text};
    reply.enhanced = smtp::ParseEnhancedCode(text);
    AttemptReport report;
    report.outcomes.push_back({smtp::OutcomeClass::kPermanent, smtp::Phase::kFinalDot,
                               smtp::RemoteRefusal(smtp::Phase::kFinalDot, reply)});
    AttemptFacts facts(report);
    EXPECT_EQ(Decide(facts).recipients[0].rule, OutcomeRule::kPermanent) << text;
    report.dkim = "hf._domainkey.shop.test";
    facts.tls_off = true;
    EXPECT_EQ(Decide(facts).recipients[0].rule, OutcomeRule::kOwnSetting) << text;
  }
}

}  // namespace
}  // namespace holdfast::node
