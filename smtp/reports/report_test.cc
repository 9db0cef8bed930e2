#include "smtp/reports/report.h"

#include <gtest/gtest.h>

#include <string>

#include "base/ascii.h"
#include "base/text.h"
#include "smtp/reports/failure.h"

namespace holdfast::smtp {
namespace {

std::string ReportWith(std::string_view explanation, std::string_view part) {
  return format(
      "Content-Type: multipart/report; boundary=b\n\n--b\n\n{}\n--b\n{}\n"
      "--b\nContent-Type: message/rfc822\n\nMessage-ID:\n <1@shop.example>\n\nHello\n--b--\n",
      explanation, part);
}

std::string DsnWith(std::string_view explanation, std::string_view fields) {
  return ReportWith(
      explanation, format("Content-Type: message/delivery-status\n\nReporting-MTA: dns; mx.test\n\n"
                          "Final-Recipient: rfc822; <jane@big.example>\n{}\n",
                          fields));
}

TEST(ReportTest, ReadsEachRecipientAndTheReturnedHeader) {
  const Report report = ParseReport(
      DsnWith("Sorry.",
              "ACTION: Failed (for good)\nStatus: 5.1.1 (bad address)\nRemote-MTA: dns; mx.big\n"
              "Diagnostic-Code: smtp; 550 no\n\tsuch user\n"
              "Final-Recipient: rfc822;joe@big.example\nAction: delayed\n\n"
              "Original-Recipient: rfc822;ann@big.example\nAction: relayed"));
  ASSERT_EQ(report.kind, ReportKind::kDeliveryStatus);
  ASSERT_EQ(report.recipients.size(), 3);
  EXPECT_EQ(report.recipients[0].final_recipient, "jane@big.example");
  EXPECT_EQ(report.recipients[0].action, "failed");
  EXPECT_EQ(report.recipients[0].status.ToString(), "5.1.1");
  EXPECT_EQ(report.recipients[0].remote_mta, "mx.big");
  EXPECT_EQ(report.recipients[0].diagnostic, "550 no such user");
  EXPECT_EQ(report.recipients[1].action, "delayed");
  EXPECT_EQ(report.recipients[2].original_recipient, "ann@big.example");
  EXPECT_EQ(FieldValues(report.original_header, "message-id"),
            std::vector<std::string>{"<1@shop.example>"});
}

TEST(ReportTest, DecodesEncodedParts) {
  const std::string header = "Content-Type: message/feedback-report\nContent-Transfer-Encoding: ";
  for (const std::string& part :
       {format("{}base64\n\n{}", header, Base64("Feedback-Type: Abuse\n")),
        format("{}quoted-printable\n\nFeedback-Type=3A ab=\nuse", header)}) {
    EXPECT_TRUE(IsComplaint(ParseReport(ReportWith("", part)))) << part;
  }
}

TEST(ReportTest, OnlyAbuseFraudAndOptOutAreComplaints) {
  for (const std::string_view type :
       {"abuse", "fraud", "opt-out", "auth-failure", "not-spam", "virus"}) {
    const Report report = ParseReport(
        ReportWith("", format("Content-Type: message/feedback-report\n\nFeedback-Type: {}", type)));
    EXPECT_EQ(report.kind, ReportKind::kFeedback);
    EXPECT_EQ(IsComplaint(report), type == "abuse" || type == "fraud" || type == "opt-out") << type;
  }
}

TEST(ReportTest, MicrosoftsOlderFormatIsAComplaint) {
  const auto attached = [](std::string_view field) {
    return ParseReport(
        format("Content-Type: multipart/mixed; boundary=o\n\n--o\n"
               "Content-Type: message/rfc822\n\n{}: a@b.example\n\nHi\n--o--\n",
               field));
  };
  EXPECT_TRUE(IsComplaint(attached("X-HmXmrOriginalRecipient")));
  EXPECT_FALSE(IsComplaint(attached("To")));
}

TEST(ReportTest, AnAttachedOrQuotedReportIsNotOne) {
  const std::string dsn = DsnWith("", "Action: failed\nStatus: 5.1.1");
  for (const std::string& mail :
       {format("Subject: Out of office\n\n{}", dsn),
        format("Content-Type: multipart/mixed; boundary=o\n\n--o\n\nSee below.\n--o\n"
               "Content-Type: message/rfc822\n\n{}\n--o--\n",
               dsn),
        std::string()}) {
    EXPECT_EQ(ParseReport(mail).kind, ReportKind::kUnknown) << mail;
  }
}

TEST(ReportTest, ADsnThatAGatewayHasWrappedIsRead) {
  const auto wrapped = [](std::string_view outer, std::string_view inner) {
    return ParseReport(
        format("From: {}@big.example\nContent-Type: multipart/mixed; boundary=o\n\n--o\n\nOuter\n"
               "--o\nContent-Type: message/rfc822\n\nFrom: {}@mx.big.example\n{}\n--o--\n",
               outer, inner, DsnWith("Inner", "Action: failed\nStatus: 5.1.1")));
  };
  const Report report = wrapped("MAILER-DAEMON", "MAILER-DAEMON");
  EXPECT_EQ(report.kind, ReportKind::kDeliveryStatus);
  EXPECT_EQ(report.explanation, "Inner");
  EXPECT_EQ(FieldValues(report.original_header, "message-id").size(), 1);
  EXPECT_EQ(wrapped("jane", "MAILER-DAEMON").kind, ReportKind::kUnknown);
  EXPECT_EQ(wrapped("MAILER-DAEMON", "jane").kind, ReportKind::kUnknown);
}

TEST(ReportTest, AReportThatDeclaresAnotherBoundaryIsRead) {
  std::string dsn = DsnWith("", "Action: failed\nStatus: 5.1.1");
  dsn.insert(dsn.find('\n'), "other");
  EXPECT_EQ(ParseReport(dsn).kind, ReportKind::kDeliveryStatus);
  for (size_t size = 0; size < dsn.find("Action"); ++size) {
    EXPECT_EQ(ParseReport(dsn.substr(0, size)).kind, ReportKind::kUnknown) << size;
  }
}

TEST(ReportTest, RecipientsAndFieldsAreBounded) {
  std::string fields = format("Diagnostic-Code: smtp; \x01\xff{}\n", std::string(5000, 'x'));
  for (int i = 0; i < 500; ++i) fields += "Action: failed\n";
  const Report report = ParseReport(DsnWith("", fields));
  ASSERT_EQ(report.recipients.size(), kReportRecipientsMax);
  EXPECT_LE(report.recipients[0].diagnostic.size(), kReportFieldBytesMax);
  EXPECT_TRUE(report.recipients[0].diagnostic.starts_with("??x"));
}

TEST(ReportTest, OnlyAClearPermanentFailureNamesAnUnknownRecipient) {
  const struct {
    bool unknown;
    std::string_view action, status, diagnostic, explanation;
  } cases[] = {
      {true, "failed", "5.1.1", "smtp; 550 5.1.1 User unknown", ""},
      {true, "failed", "5.0.0", "smtp; 550-5.1.1 It does not 550 5.1.1 exist", ""},
      {true, "failed", "5.0.0", "smtp; 550 No such user", ""},
      {true, "failed", "5.0.0", "", "  jane@big.example\n    no such user here"},
      {true, "failed", "5.4.4", "X-Postfix; name=big.example type=A: Host not found", ""},
      {true, "failed", "5.0.0", "unknown; No such domain.", ""},
      {true, "failed", "5.7.27", "smtp; 550 Host does not accept mail", ""},
      {true, "failed", "5.5.0", "smtp; 550 Invalid recipient",
       ">>> DATA\n<<< 550 Invalid recipient\n<<< 554 Error: no valid recipients"},
      {true, "failed", "5.0.0", "smtp; 550 <jane@big.example>: User unknown", ""},
      {false, "failed", "5.0.0", "smtp; 550 : User unknown", ""},
      {false, "failed", "5.1.351", "smtp; 550 5.1.351 Remote server -> 550 : User unknown", ""},
      {false, "failed", "5.0.0", "smtp; 550 Unknown user", ">>> DATA\n<<< 550 Unknown user"},
      {false, "failed", "5.0.0", "smtp; 550 User unknown", "The account is disabled."},
      {false, "failed", "5.0.0", "smtp; 550 No such domain", ""},
      {false, "delayed", "4.1.1", "smtp; 450 4.1.1 User unknown", ""},
      {false, "delayed", "5.1.1", "smtp; 550 5.1.1 User unknown", ""},
      {false, "failed", "4.1.1", "smtp; 450 4.1.1 User unknown", ""},
      {false, "failed", "4.4.7", "smtp; 550 5.1.1 User unknown", ""},
      {false, "delivered", "5.1.1", "", ""},
      {false, "failed", "5.2.2", "smtp; 552 5.2.2 Mailbox full", ""},
      {false, "failed", "5.2.1", "smtp; 550 5.2.1 This account is disabled", ""},
      {false, "failed", "5.1.1", "smtp; 550 5.1.1 blocked, see spamhaus.org", ""},
      {false, "failed", "5.1.8", "smtp; 553 Domain of sender address does not exist", ""},
      {false, "failed", "5.1.1", "smtp; 550 5.1.1 User unknown",
       "(in reply to\n MAIL FROM command)"},
      {false, "failed", "5.0.0", "smtp; 550 Unknown user", "(in reply to end of DATA command)"},
      {false, "failed", "5.0.0", "", "If the user does not exist, ask the postmaster."},
  };
  for (const auto& one : cases) {
    const Report report =
        ParseReport(DsnWith(one.explanation, format("Action: {}\nStatus: {}\nDiagnostic-Code: {}",
                                                    one.action, one.status, one.diagnostic)));
    ASSERT_EQ(report.recipients.size(), 1);
    EXPECT_EQ(ClassifyFailure(report, report.recipients[0])
                  .meaning.IsCertainly(ReplyCause::kNoSuchRecipient),
              one.unknown)
        << one.action << " " << one.status << " " << one.diagnostic << " " << one.explanation;
  }
}

}  // namespace
}  // namespace holdfast::smtp
