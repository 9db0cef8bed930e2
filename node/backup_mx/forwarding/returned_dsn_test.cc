#include "node/backup_mx/forwarding/returned_dsn.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "base/text.h"
#include "node/config/config_reader.h"
#include "node/replication/control/hosted_domains.h"
#include "smtp/mime/trace_header.h"

namespace holdfast::node {
namespace {

using testing::HasSubstr;
using testing::Not;

// Every name of the target contains "secret".
class ReturnedDsnTest : public testing::Test {
 protected:
  ReturnedDsnTest() {
    const auto read = ReadPolicy("", {.feature_level = 7});
    const auto hosted = HostedDomains().With(
        {{"club.test", HostedSettings{"[primary.test]", "default", ""}}}, read.settings);
    policy_ = std::make_unique<PolicySnapshot>(1, read.settings, nullptr, hosted);
  }

  static std::string ReturnedHeader(const std::set<std::string>& aliases) {
    smtp::TraceFacts ours;
    ours.host = "relay.test";
    ours.forwarding_aliases = aliases;
    return "Received: by mx.secret.test for <anna@secret.test>; today\r\n" +
           smtp::ReceivedField(ours) +
           "From: joe@author.test\r\nTo: Chair <chair@club.test>\r\nSubject: Minutes\r\n"
           "X-Spam-Host: filter.secret.test\r\nDelivered-To: anna@secret.test\r\n";
  }

  static std::string Dsn(std::string_view fields,
                         const std::set<std::string>& aliases = {"chair@club.test"}) {
    return format(
        "From: postmaster@secret.test\r\nSubject: No mail for anna@secret.test\r\n"
        "Content-Type: multipart/report; report-type=delivery-status; boundary=b\r\n\r\n"
        "--b\r\n\r\nThe mail system at mx.secret.test\r\n"
        "--b\r\nContent-Type: message/delivery-status\r\n\r\n"
        "Reporting-MTA: dns; mx.secret.test\r\nOriginal-Envelope-Id: run=7\r\n\r\n"
        "Final-Recipient: rfc822; anna@secret.test\r\nRemote-MTA: dns; imap.secret.test\r\n{}\r\n"
        "--b\r\nContent-Type: message/rfc822\r\n\r\n{}\r\nHello\r\n--b--\r\n",
        fields, ReturnedHeader(aliases));
  }

  std::optional<ReturnedDsn> Rewrite(std::string_view content) const {
    queue::ReportFacts facts;
    facts.reporting_mta = facts.mail_name = "relay.test";
    facts.to = "joe@author.test";
    return RewriteReturnedDsn(content, facts, *policy_);
  }

  smtp::Report Read(std::string_view content) const {
    const std::string text = Rewrite(content).value().report.bytes;
    EXPECT_THAT(text, Not(HasSubstr("secret")));
    EXPECT_THAT(text, Not(HasSubstr("anna")));
    return smtp::ParseReport(text);
  }

  static constexpr std::string_view kUnknown =
      "Action: failed\r\nStatus: 5.1.1\r\n"
      "Diagnostic-Code: smtp; 550 5.1.1 anna is no user at secret.test\r\n";
  std::unique_ptr<PolicySnapshot> policy_;
};

TEST_F(ReturnedDsnTest, KeepsTheStatusAndTheAuthorsFields) {
  const std::string dsn = Dsn(format("Original-Recipient: rfc822;board@club.test\r\n{}", kUnknown));
  const smtp::Report report = Read(dsn);
  ASSERT_EQ(report.recipients.size(), 1);
  EXPECT_EQ(report.recipients[0].final_recipient, "board@club.test");
  EXPECT_EQ(report.recipients[0].action, "failed");
  EXPECT_EQ(report.recipients[0].status.ToString(), "5.1.1");
  EXPECT_EQ(report.envelope_id, "run=7");
  EXPECT_THAT(report.explanation, HasSubstr("There is no mailbox with this name"));
  EXPECT_THAT(report.original_header, HasSubstr("Subject: Minutes"));
  EXPECT_EQ(Rewrite(dsn)->targets.at(0).final_recipient, "anna@secret.test");
}

TEST_F(ReturnedDsnTest, AnOriginalRecipientThatIsTheTargetIsReplacedByTheMarkedAlias) {
  const std::string fields = format("Original-Recipient: rfc822;anna@secret.test\r\n{}", kUnknown);
  EXPECT_EQ(Read(Dsn(fields)).recipients.at(0).final_recipient, "chair@club.test");
  EXPECT_EQ(Read(Dsn(fields, {"chair@club.test", "blind@club.test"})).recipients[0].final_recipient,
            queue::kHiddenDomain);
}

TEST_F(ReturnedDsnTest, KeepsTheAction) {
  for (const std::string_view action : {"delayed", "delivered", "relayed"})
    EXPECT_EQ(Read(Dsn(format("Action: {}\r\n", action))).recipients.at(0).action, action);
}

TEST_F(ReturnedDsnTest, ABounceInPlainTextIsRewritten) {
  const smtp::Report report = Read(
      "From: MAILER-DAEMON@mx.secret.test\r\nSubject: failure notice\r\n\r\n"
      "I could not deliver your message to these addresses.\r\n\r\n"
      "<anna@secret.test>:\r\n552 5.2.2 Mailbox full\r\n\r\n"
      "--- Below this line is a copy of the message.\r\n\r\n" +
      ReturnedHeader({"chair@club.test"}) + "\r\nHello\r\n");
  EXPECT_EQ(report.recipients.at(0).final_recipient, "chair@club.test");
  EXPECT_EQ(report.recipients.at(0).status.ToString(), "5.2.2");
  EXPECT_THAT(report.original_header, HasSubstr("Subject: Minutes"));
}

TEST_F(ReturnedDsnTest, AnUnreadableBounceIsAFailure) {
  const smtp::Report report =
      Read("From: <Mailer-Daemon@secret.test>\r\n\r\n? anna@secret.test\r\n");
  EXPECT_EQ(report.recipients.at(0).action, "failed");
}

TEST_F(ReturnedDsnTest, AnAutomaticReplyIsNoDsn) {
  EXPECT_FALSE(Rewrite("From: anna@secret.test\r\nAuto-Submitted: auto-replied\r\n\r\nAway\r\n"));
}

}  // namespace
}  // namespace holdfast::node
