#include "node/outbound/feedback/report_feedback.h"

#include <gtest/gtest.h>

#include "base/text.h"

namespace holdfast::node {
namespace {

ReceivedReport DsnFor(std::vector<smtp::ReportedRecipient> recipients) {
  ReceivedReport received;
  received.report.kind = smtp::ReportKind::kDeliveryStatus;
  received.report.recipients = std::move(recipients);
  received.queue_id = "00000000000000ZZ";
  received.at_return_path = true;
  const MailOrigin origin{"shop", "news", ""};
  received.token = {TokenFor(queue::QueueId(), origin, "jane@big.example"), origin};
  received.token->token.address.clear();
  return received;
}

smtp::ReportedRecipient Failed(std::string address, std::string diagnostic) {
  smtp::ReportedRecipient recipient;
  recipient.final_recipient = std::move(address);
  recipient.action = "failed";
  recipient.diagnostic = std::move(diagnostic);
  return recipient;
}

TEST(ReportFeedbackTest, TheTokenChoosesAmongSeveralRecipients) {
  const command::Feedback feedback =
      FeedbackOf(DsnFor({Failed("joe@big.example", "550 5.1.1 User unknown"),
                         Failed("Jane@big.example", "552 5.2.2 Mailbox full")}));
  EXPECT_EQ(feedback.kind(), command::Feedback::BOUNCE);
  EXPECT_EQ(feedback.address(), "Jane@big.example");
  EXPECT_EQ(feedback.bounce_class(), "full");
  EXPECT_FALSE(feedback.suppress());
}

TEST(ReportFeedbackTest, AnAddressInTheReportIsNotTrusted) {
  const command::Feedback feedback =
      FeedbackOf(DsnFor({Failed("other@big.example", "550 5.1.1 User unknown")}));
  EXPECT_TRUE(feedback.suppress());
  EXPECT_EQ(feedback.address(), "");
  EXPECT_EQ(feedback.address_hash(), AddressHash("jane@big.example"));
  EXPECT_EQ(feedback.user(), "shop");
}

TEST(ReportFeedbackTest, AFailedTargetDoesNotCountAgainstItsAlias) {
  for (const char* const reply : {"550 5.1.1 User unknown", "552 5.2.2 Mailbox full"}) {
    smtp::ReportedRecipient target = Failed("joe@big.example", reply);
    target.original_recipient = "jane@big.example";
    const command::Feedback feedback = FeedbackOf(DsnFor({target}));
    EXPECT_EQ(feedback.kind(), command::Feedback::BOUNCE);
    EXPECT_EQ(feedback.address(), "jane@big.example");
    EXPECT_EQ(feedback.bounce_class(), "other");
    EXPECT_FALSE(feedback.suppress());
  }
}

TEST(ReportFeedbackTest, TheRecipientItselfIsNoAliasTarget) {
  for (const auto& [original, last] : {std::pair("jane@big.example", "\"Jane\"@big.example"),
                                       std::pair("list@shop.example", "jane@big.example")}) {
    smtp::ReportedRecipient recipient = Failed(last, "550 5.1.1 User unknown");
    recipient.original_recipient = original;
    EXPECT_TRUE(FeedbackOf(DsnFor({recipient})).suppress()) << last;
  }
}

TEST(ReportFeedbackTest, ADoubtfulFailureHasNoClassThatCountsAgainstTheRecipient) {
  for (const char* const reply : {"552 no", "550 5.2.1 This account is disabled"}) {
    EXPECT_EQ(FeedbackOf(DsnFor({Failed("jane@big.example", reply)})).bounce_class(), "other");
  }
}

TEST(ReportFeedbackTest, WithoutATokenOrAReturnPathNothingIsSuppressed) {
  ReceivedReport received = DsnFor({Failed("jane@big.example", "550 5.1.1 User unknown")});
  received.at_return_path = false;
  EXPECT_EQ(FeedbackOf(received).kind(), command::Feedback::UNCLASSIFIED);
  received.report.feedback_type = "abuse";
  EXPECT_EQ(FeedbackOf(received).kind(), command::Feedback::COMPLAINT);
  received.token.reset();
  const command::Feedback feedback = FeedbackOf(received);
  EXPECT_EQ(feedback.kind(), command::Feedback::UNCLASSIFIED);
  EXPECT_FALSE(feedback.suppress());
  EXPECT_EQ(feedback.queue_id(), received.queue_id);
}

TEST(ReportFeedbackTest, TokensAreFoundInFoldedFieldsAndAreBounded) {
  const std::string half(32, 'a');
  smtp::Report report;
  report.original_mail_from = format("{0}{0}@bounce.example", half);
  report.original_header = format(
      "List-Unsubscribe: <mailto:x@y>, <https://m.example/unsubscribe/{0}{0}b>\r\n"
      "Return-Path: <redacted@bounce.example>\r\nCFBL-Feedback-ID: {0}\r\n {0}c\r\n",
      half);
  const std::vector<TokenCandidate> tokens = TokensIn(report);
  ASSERT_EQ(tokens.size(), 3);
  EXPECT_EQ(tokens[0].text, format("{0}{0}c", half));
  EXPECT_EQ(tokens[1].purpose, TokenPurpose::kReturnPath);
  EXPECT_EQ(tokens[2].text, format("{0}{0}b", half));
  for (int i = 0; i < 9; ++i)
    report.original_header += format("CFBL-Feedback-ID: {0}{0}\r\n", half);
  EXPECT_EQ(TokensIn(report).size(), kTokenCandidatesMax);
}

TEST(ReportFeedbackTest, ADoubtfulBounceIsMarkedUnlessItIsAboutATarget) {
  smtp::ReportedRecipient failed = Failed("joe@big.example", "550 5.1.1 Postfach voll");
  const command::Feedback feedback = FeedbackOf(DsnFor({failed}));
  EXPECT_TRUE(feedback.doubtful() && !feedback.suppress());
  failed.original_recipient = "jane@big.example";
  EXPECT_FALSE(FeedbackOf(DsnFor({failed})).doubtful());
}

}  // namespace
}  // namespace holdfast::node
