#include "node/outbound/delivery/reply_rules.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "smtp/client/answer.h"
#include "smtp/client/refusal.h"

namespace holdfast::node {
namespace {

smtp::Answer Said(int code, std::vector<std::string> lines) {
  smtp::Answer answer;
  answer.code = code;
  answer.lines = std::move(lines);
  answer.enhanced = smtp::ParseEnhancedCode(answer.lines.front()).value_or(smtp::EnhancedCode{});
  answer.from_remote = true;
  answer.meaning = smtp::ClassifyAnswer(smtp::Phase::kRcpt, answer);
  return answer;
}

// The delay in hours; 0 if no rule matches.
double Hours(const std::string& host, const smtp::Answer& answer, bool by_route = true,
             const std::vector<smtp::ReplyRule>& rules = {}) {
  smtp::TransactionResult result;
  result.remote.host = host;
  result.recipients.push_back({smtp::OutcomeClass::kPermanent, smtp::Phase::kRcpt, answer});
  return absl::ToDoubleHours(ApplyReplyRules({rules, by_route}, &result));
}

TEST(ReplyRulesTest, AQuotaOfTheDayIsNoBounce) {
  EXPECT_EQ(
      Hours("smtp.office365.com",
            Said(554, {"5.2.0 STOREDRV.Submission.Exception:SubmissionQuotaExceededException"})),
      1);
  EXPECT_EQ(
      Hours("smtp-relay.gmail.com",
            Said(550, {"5.4.5 Daily SMTP relay sending limit exceeded for this user. For more",
                       "5.4.5 information on limits go to", "5.4.5 https://example"})),
      1);
  EXPECT_EQ(Hours("smtp-relay.gmail.com",
                  Said(550, {"5.7.1 Daily SMTP relay", "5.7.1 limit exceeded for customer"})),
            1);
  EXPECT_EQ(Hours("email-smtp.eu-west-1.amazonaws.com",
                  Said(454, {"Throttling failure: Daily message quota exceeded."})),
            1);
  EXPECT_EQ(Hours("smtp.sendgrid.net", Said(451, {"Maximum credits exceeded"})), 1);
  EXPECT_EQ(Hours("smtp.sendgrid.net",
                  Said(550, {"The from address does not match a verified Sender Identity. Mail"})),
            0.5);
  EXPECT_EQ(Hours("smtp.eu.mailgun.org",
                  Said(421, {"Domain a.test is not allowed to send: recipient limit exceeded, try "
                             "again after Sun, 05 Oct 2025 19:22:44 UTC"})),
            0.25);
}

TEST(ReplyRulesTest, LimitsOfAMicrosoftMailboxDeferMail) {
  smtp::TransactionResult result;
  result.remote.host = "smtp.office365.com";
  smtp::RecipientOutcome& one = result.recipients.emplace_back();
  one.answer =
      Said(554, {"5.2.2 mailbox full; STOREDRV.Submission.Exception:QuotaExceededException"});
  const smtp::Refusal refusal = smtp::JudgeRefusal(smtp::Phase::kFinalDot, one.answer, {});
  one.outcome = refusal.outcome;
  one.about = refusal.about;
  EXPECT_EQ(ApplyReplyRules({.configured = true}, &result), absl::Minutes(30));
  EXPECT_EQ(one.outcome, smtp::OutcomeClass::kTemporary);
  EXPECT_EQ(one.answer.enhanced.ToString(), "4.7.0") << "not the recipient's mailbox";
  EXPECT_DOUBLE_EQ(
      Hours("smtp.office365.com", Said(432, {"4.3.2 Concurrent connections limit exceeded."})),
      1.0 / 60);
  EXPECT_EQ(Hours("smtp.office365.com", Said(550, {"5.1.90 You've reached your daily limit"})), 1);
  EXPECT_EQ(Hours("smtp.office365.com", Said(550, {"5.1.8 Access denied, bad outbound sender"})),
            0.5);
}

TEST(ReplyRulesTest, ARefusalOfSeveralRecipientsAtOnceIsCertainForNone) {
  for (const bool lmtp : {false, true}) {
    smtp::TransactionResult result;
    result.recipients.assign(2, {smtp::OutcomeClass::kPermanent, smtp::Phase::kFinalDot,
                                 Said(550, {"5.1.1 no such user"})});
    ApplyReplyRules({.lmtp = lmtp}, &result);
    EXPECT_EQ(result.recipients[0].answer.meaning.certain, lmtp);
  }
}

TEST(ReplyRulesTest, WhatIsAboutTheMessageIsNoneOfTheirBusiness) {
  EXPECT_EQ(Hours("smtp-relay.gmail.com", Said(550, {"5.1.1 The email account does not exist"})),
            0);
  EXPECT_EQ(Hours("smtp.elsewhere.test", Said(550, {"5.4.5 a limit"})), 0);
  EXPECT_EQ(Hours("smtp-relay.gmail.com", Said(250, {"5.4.5"})), 0);
}

TEST(ReplyRulesTest, BuiltInRulesAreForMailThatARouteHandsOver) {
  const smtp::Answer denied = Said(550, {"5.7.64 TenantAttribution; Relay Access Denied"});
  EXPECT_EQ(Hours("shop.mail.protection.outlook.com", denied), 0.5);
  EXPECT_EQ(Hours("shop.mail.protection.outlook.com", denied, /*by_route=*/false), 0);
}

TEST(ReplyRulesTest, ThePolicysOwnRulesComeFirst) {
  const smtp::Answer denied = Said(550, {"5.7.1 Daily limit of this Account"});
  const std::vector<smtp::ReplyRule> rules = {{".gmail.com", "daily limit", absl::ZeroDuration()},
                                              {"192.0.2.1", "550 5.7.1*account", absl::Hours(3)}};
  EXPECT_EQ(Hours("smtp-relay.gmail.com", denied, true, rules), 0) << "switched off";
  EXPECT_EQ(Hours("[192.0.2.1]", denied, /*by_route=*/false, rules), 3);
  EXPECT_EQ(Hours("192.0.2.2", denied, true, rules), 0);
  EXPECT_EQ(
      Hours("192.0.2.1", Said(550, {"5.7.1 account"}), true, {{"", "account*5.7", absl::Hours(1)}}),
      0)
      << "in this order";
}

TEST(ReplyRulesTest, OnlyTheRecipientsThatARuleIsAboutWait) {
  smtp::TransactionResult result;
  result.remote.host = "smtp-relay.gmail.com";
  result.recipients.resize(3);
  result.recipients[0].outcome = smtp::OutcomeClass::kDelivered;
  result.recipients[1].outcome = smtp::OutcomeClass::kPermanent;
  result.recipients[1].answer = Said(550, {"5.1.1 no such user"});
  result.recipients[2].outcome = smtp::OutcomeClass::kPermanent;
  result.recipients[2].answer = Said(550, {"5.4.5 Daily user sending limit exceeded"});
  EXPECT_EQ(ApplyReplyRules({.configured = true}, &result), absl::Hours(1));
  EXPECT_EQ(result.recipients[0].outcome, smtp::OutcomeClass::kDelivered);
  EXPECT_EQ(result.recipients[1].outcome, smtp::OutcomeClass::kPermanent);
  EXPECT_EQ(result.recipients[2].outcome, smtp::OutcomeClass::kTemporary);
}

TEST(ReplyRulesTest, AnUnknownUserWhoIsTheSenderIsNoUnknownRecipient) {
  smtp::Answer answer = Said(550, {"5.1.1 <News@shop.test>... User unknown"});
  answer.meaning.cause = smtp::ReplyCause::kNoSuchRecipient;
  AttributeQuotedSender("news@shop.test", "news@shop.test", &answer);
  EXPECT_EQ(answer.meaning.cause, smtp::ReplyCause::kNoSuchRecipient);
  AttributeQuotedSender("news@shop.test", "ann@far.test", &answer);
  EXPECT_EQ(answer.meaning.cause, smtp::ReplyCause::kSender);
}

}  // namespace
}  // namespace holdfast::node
