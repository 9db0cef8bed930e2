#include "queue/dsn/report.h"

#include <gtest/gtest.h>

#include <set>

#include "queue/dsn/explain.h"
#include "queue/dsn/text_lines.h"

namespace holdfast::queue {
namespace {

constexpr char kOriginal[] =
    "Received: from client.test\r\n"
    "From: Alice <a@sender.test>\r\n"
    "Subject: Hello\r\n"
    "\r\n"
    "Body line\r\n";

constexpr char kFailedHeader[] =
    "Date: Tue, 14 Nov 2023 23:13:20 +0000\r\n"
    "From: Mail Delivery System <MAILER-DAEMON@relay.test>\r\n"
    "To: <a@sender.test>\r\n"
    "Subject: Undelivered mail: returned to sender\r\n"
    "Message-ID: <01J9ZC3W5R0G4001@relay.test>\r\n"
    "Auto-Submitted: auto-replied\r\n"
    "MIME-Version: 1.0\r\n"
    "Content-Type: multipart/report; report-type=delivery-status;\r\n"
    "    boundary=\"=_01J9ZC3W5R0G4001.0\"\r\n"
    "\r\n";

// Up to the original message.
constexpr char kFailedBody[] =
    "This is a delivery status notification (RFC 3464) in MIME format.\r\n"
    "\r\n"
    "--=_01J9ZC3W5R0G4001.0\r\n"
    "Content-Description: Notification\r\n"
    "Content-Type: text/plain; charset=us-ascii\r\n"
    "\r\n"
    "This is the mail system at mx.relay.test.\r\n"
    "\r\n"
    "Your message could not be delivered to the recipient below. No further\r\n"
    "delivery attempts will be made.\r\n"
    "\r\n"
    "<b@one.test>\r\n"
    "    There is no mailbox with this name at one.test.\r\n"
    "    mx1.one.test answered: 550 5.1.1 No such user\r\n"
    "\r\n"
    "Your message is attached.\r\n"
    "\r\n"
    "If you need help, write to postmaster@relay.test and quote the queue ID\r\n"
    "01J9ZC3W5R0G4000.\r\n"
    "\r\n"
    "\r\n"
    "--=_01J9ZC3W5R0G4001.0\r\n"
    "Content-Description: Delivery report\r\n"
    "Content-Type: message/delivery-status\r\n"
    "\r\n"
    "Reporting-MTA: dns; mx.relay.test\r\n"
    "Original-Envelope-Id: env+id\r\n"
    "Arrival-Date: Tue, 14 Nov 2023 22:13:20 +0000\r\n"
    "X-Holdfast-Queue-ID: 01J9ZC3W5R0G4000\r\n"
    "\r\n"
    "Original-Recipient: rfc822; b+tag@one.test\r\n"
    "Final-Recipient: rfc822; b@one.test\r\n"
    "Action: failed\r\n"
    "Status: 5.1.1\r\n"
    "Remote-MTA: dns; mx1.one.test\r\n"
    "Diagnostic-Code: smtp; 550 5.1.1 No such user\r\n"
    "Last-Attempt-Date: Tue, 14 Nov 2023 23:13:19 +0000\r\n"
    "\r\n"
    "--=_01J9ZC3W5R0G4001.0\r\n"
    "Content-Description: Your message\r\n"
    "Content-Type: message/rfc822\r\n"
    "\r\n";

constexpr char kFailedEnd[] =
    "\r\n"
    "--=_01J9ZC3W5R0G4001.0--\r\n";

ReportFacts FailedFacts() {
  ReportFacts facts;
  facts.reporting_mta = "mx.relay.test";
  facts.mail_name = "relay.test";
  facts.queue_id = "01J9ZC3W5R0G4000";
  facts.notice_id = "01J9ZC3W5R0G4001";
  facts.now = absl::FromUnixSeconds(1'700'003'600);
  facts.arrival = absl::FromUnixSeconds(1'700'000'000);
  facts.to = "a@sender.test";
  facts.envid = "env+2Bid";
  facts.content = kOriginal;
  facts.content_is_full = true;
  ReportRecipient recipient;
  recipient.address = "b@one.test";
  recipient.orcpt = "rfc822;b+2Btag@one.test";
  recipient.code = 550;
  recipient.enhanced = "5.1.1";
  recipient.text = "5.1.1 No such user";
  recipient.topic = ReplyTopic::kNoSuchRecipient;
  recipient.remote = "mx1.one.test [192.0.2.1]:25";
  recipient.last_attempt = absl::FromUnixSeconds(1'700'003'599);
  facts.recipients = {recipient};
  return facts;
}

void ExpectSound(const Report& report) {
  EXPECT_TRUE(report.bytes.ends_with("\r\n"));
  size_t line = 0;
  for (size_t i = 0; i < report.bytes.size(); ++i) {
    const char c = report.bytes[i];
    if (c == '\r') {
      ASSERT_EQ(report.bytes[i + 1], '\n') << "bare CR at " << i;
      line = 0;
    } else if (c == '\n') {
      ASSERT_EQ(report.bytes[i - 1], '\r') << "bare LF at " << i;
    } else {
      ASSERT_LE(++line, 998u);
    }
  }
  EXPECT_EQ(report.bytes.substr(report.header_bytes - 4, 4), "\r\n\r\n");
}

TEST(ReportTest, AFailureInFull) {
  const Report report = BuildReport(FailedFacts());
  ExpectSound(report);
  EXPECT_EQ(report.bytes, std::string(kFailedHeader) + kFailedBody + kOriginal + kFailedEnd);
  EXPECT_FALSE(report.has_8bit);
  EXPECT_FALSE(report.needs_smtputf8);
}

TEST(ReportTest, ADelaySaysHowLongItIsTried) {
  ReportFacts facts = FailedFacts();
  facts.kind = NoticeKind::kDelayed;
  facts.recipients[0].retry_until = absl::FromUnixSeconds(1'700'432'000);
  facts.content_is_full = false;
  facts.recipients[0].code = 0;
  facts.recipients[0].enhanced = "4.4.1";
  facts.recipients[0].text = "connection refused";
  const Report report = BuildReport(facts);
  ExpectSound(report);
  EXPECT_NE(report.bytes.find("Action: delayed\r\nStatus: 4.4.1\r\n"), std::string::npos);
  EXPECT_NE(report.bytes.find("Will-Retry-Until: Sun, 19 Nov 2023 22:13:20 +0000\r\n"),
            std::string::npos);
  EXPECT_NE(report.bytes.find("Diagnostic-Code: x-holdfast; connection refused\r\n"),
            std::string::npos);
  EXPECT_NE(report.bytes.find("text/rfc822-headers"), std::string::npos);
  EXPECT_EQ(report.bytes.find("Body line"), std::string::npos);
}

TEST(ReportTest, ADelayWithoutAKnownEndNamesNoDate) {
  ReportFacts facts = FailedFacts();
  facts.kind = NoticeKind::kDelayed;
  const Report report = BuildReport(facts);
  EXPECT_EQ(report.bytes.find("infinite"), std::string::npos) << report.bytes;
  EXPECT_EQ(report.bytes.find("Will-Retry-Until"), std::string::npos);
}

TEST(ReportTest, ExpiryIsSaidAsSuch) {
  ReportFacts facts = FailedFacts();
  facts.now = facts.arrival + absl::Hours(120);
  facts.recipients[0].verdict = Verdict::kExpired;
  facts.recipients[0].enhanced = "4.4.1";
  const Report report = BuildReport(facts);
  EXPECT_NE(report.bytes.find("Delivery was attempted for 5 days without success."),
            std::string::npos);
  EXPECT_NE(report.bytes.find("Status: 4.4.7\r\n"), std::string::npos);
}

TEST(ReportTest, WhatAPostmasterEndsTheDestinationHasNotRefused) {
  ReportFacts facts = FailedFacts();
  facts.recipients[0].verdict = Verdict::kOperator;
  facts.recipients[0].code = 0;
  facts.recipients[0].enhanced = "5.7.0";
  facts.recipients[0].text = "the domain is gone";
  facts.recipients[0].remote.clear();
  const Report report = BuildReport(facts);
  ExpectSound(report);
  EXPECT_NE(report.bytes.find(
                "Your message was not delivered to the recipient below: the postmaster of\r\n"
                "relay.test cancelled its delivery.\r\n"
                "\r\n"
                "<b@one.test>\r\n"
                "    Cancelled by the postmaster: the domain is gone\r\n\r\n"),
            std::string::npos)
      << report.bytes;
  EXPECT_NE(
      report.bytes.find("Status: 5.7.0\r\n"
                        "Diagnostic-Code: x-holdfast; Cancelled by the postmaster: the domain"),
      std::string::npos)
      << report.bytes;
  EXPECT_EQ(report.bytes.find("refused"), std::string::npos);
}

TEST(ReportTest, AnUnknownOutcomeIsNotCalledAFailure) {
  ReportFacts facts = FailedFacts();
  facts.recipients[0].verdict = Verdict::kInDoubt;
  facts.recipients[0].code = 0;
  facts.recipients[0].enhanced = "5.4.2";
  facts.recipients[0].text = "The outcome is not known";
  const Report report = BuildReport(facts);
  EXPECT_NE(report.bytes.find("It is not known whether your message has reached the recipient"),
            std::string::npos);
  EXPECT_EQ(report.bytes.find("could not be delivered"), std::string::npos);
}

TEST(ReportTest, TheRemoteIsNamedWithoutItsPort) {
  const std::pair<const char*, const char*> cases[] = {
      {"mx1.one.test [192.0.2.1]:25", "mx1.one.test"},
      {"192.0.2.1:2526", "[192.0.2.1]"},
      {"[192.0.2.1]:2526", "[192.0.2.1]"},
      {"[2001:db8::1]:25", "[IPv6:2001:db8::1]"},
      {"[IPv6:2001:db8::1]:25", "[IPv6:2001:db8::1]"},
  };
  for (const auto& [remote, name] : cases) {
    ReportFacts facts = FailedFacts();
    facts.recipients[0].remote = remote;
    const Report report = BuildReport(facts);
    EXPECT_NE(report.bytes.find("Remote-MTA: dns; " + std::string(name) + "\r\n"),
              std::string::npos)
        << remote << '\n'
        << report.bytes;
    EXPECT_NE(report.bytes.find("    " + std::string(name) + " answered: 550"), std::string::npos);
  }
}

TEST(ReportTest, RelayedIsASuccessWithoutAPromise) {
  ReportFacts facts = FailedFacts();
  facts.kind = NoticeKind::kRelayed;
  facts.recipients[0].code = 250;
  facts.recipients[0].enhanced = "2.0.0";
  facts.recipients[0].text = "2.0.0 Ok";
  const Report report = BuildReport(facts);
  EXPECT_NE(report.bytes.find("Action: relayed\r\nStatus: 2.0.0\r\n"), std::string::npos);
}

// What clients and remotes wrote must not become header fields or recipients of the report.
TEST(ReportTest, NobodyElseWritesLinesOfIt) {
  ReportFacts facts = FailedFacts();
  facts.envid = "x+0D+0AAction:+20delivered";
  facts.recipients[0].orcpt = "rfc822;x+0D+0AAction:+20delivered";
  facts.recipients[0].text = "no\r\nAction: delivered\r\n\r\nFinal-Recipient: rfc822; c@x.test\x01";
  facts.recipients[0].remote = "mx\r\nAction: delivered";
  facts.recipients[0].address = "b\r\nAction: delivered@one.test";
  facts.to = "a\r\nBcc: victim@x.test";
  facts.queue_id = "x\r\nAction: delivered";
  const Report report = BuildReport(facts);
  ExpectSound(report);
  EXPECT_EQ(report.bytes.find("\r\nAction: delivered"), std::string::npos);
  EXPECT_EQ(report.bytes.find("\r\nBcc:"), std::string::npos);
  EXPECT_EQ(report.bytes.find("\r\nFinal-Recipient: rfc822; c@x.test"), std::string::npos);
}

TEST(ReportTest, EndlessTextsAreFolded) {
  ReportFacts facts = FailedFacts();
  facts.recipients[0].text = std::string(5000, 'x') + " " + std::string(3000, 'y');
  facts.recipients[0].address = std::string(3000, 'a') + "@one.test";
  facts.to = std::string(3000, 't') + "@x.test";
  ExpectSound(BuildReport(facts));
}

TEST(ReportTest, OverlongLinesOfTheOriginalAreFoldedOrLeftBehind) {
  ReportFacts facts = FailedFacts();
  const std::string long_body =
      "Subject: x\r\nX-Long: " + std::string(3000, 'h') + "\r\n\r\n" + std::string(2000, 'b');
  facts.content = long_body;
  const Report report = BuildReport(facts);
  ExpectSound(report);
  EXPECT_NE(report.bytes.find("text/rfc822-headers"), std::string::npos);
  EXPECT_EQ(report.bytes.find("bbbbb"), std::string::npos);
}

TEST(ReportTest, OriginalsWithStrayLineEndsComeOutClean) {
  ReportFacts facts = FailedFacts();
  facts.content = "Subject: x\nX: a\rb\r\n\r\nbody\n.\nmore";
  ExpectSound(BuildReport(facts));
}

TEST(ReportTest, TheBoundaryIsNotInTheOriginal) {
  ReportFacts facts = FailedFacts();
  const std::string hostile =
      "Subject: x\r\n\r\n--=_01J9ZC3W5R0G4001.0\r\nContent-Type: message/delivery-status\r\n";
  facts.content = hostile;
  const Report report = BuildReport(facts);
  EXPECT_NE(report.bytes.find("boundary=\"=_01J9ZC3W5R0G4001.1\""), std::string::npos);
}

TEST(ReportTest, EightBitContentIsDeclaredWhereItMayBe) {
  ReportFacts facts = FailedFacts();
  facts.to = "\xC3\xBC@sender.test";
  facts.content = "Subject: x\r\n\r\ngr\xC3\xBC\xC3\x9F\r\n";
  const Report report = BuildReport(facts);
  EXPECT_TRUE(report.has_8bit);
  EXPECT_NE(report.bytes.find("Content-Type: message/rfc822\r\nContent-Transfer-Encoding: 8bit"),
            std::string::npos);
}

// RFC 6533: the international forms are for those who receive SMTPUTF8 mail.
TEST(ReportTest, AnAsciiSenderIsToldOfInternationalRecipientsInAscii) {
  ReportFacts facts = FailedFacts();
  facts.utf8_headers = true;
  facts.recipients[0].address = "\xC3\xB6@one.test";
  facts.content = "Subject: gr\xC3\xBC\xC3\x9F\r\n\r\nx\r\n";
  const Report report = BuildReport(facts);
  ExpectSound(report);
  EXPECT_FALSE(report.needs_smtputf8);
  EXPECT_FALSE(report.has_8bit) << report.bytes;
  EXPECT_EQ(report.bytes.find("message/global"), std::string::npos) << report.bytes;
  EXPECT_NE(report.bytes.find("Final-Recipient: utf-8; \\x{F6}@one.test\r\n"), std::string::npos);
  EXPECT_NE(report.bytes.find("Subject: gr=C3=BC=C3=9F\r\n"), std::string::npos);
}

TEST(ReportTest, InternationalAddressesUseTheInternationalForms) {
  ReportFacts facts = FailedFacts();
  facts.utf8_headers = true;
  facts.to = "\xC3\xBC@sender.test";
  facts.recipients[0].address = "\xC3\xB6@one.test";
  facts.content = "Subject: gr\xC3\xBC\xC3\x9F\r\n\r\nx\r\n";
  const Report report = BuildReport(facts);
  ExpectSound(report);
  EXPECT_TRUE(report.needs_smtputf8);
  EXPECT_NE(report.bytes.find("message/global-delivery-status"), std::string::npos);
  EXPECT_NE(report.bytes.find("Final-Recipient: utf-8; \xC3\xB6@one.test\r\n"), std::string::npos);
  EXPECT_NE(report.bytes.find("Content-Type: message/global\r\n"), std::string::npos);
}

TEST(ReportTest, AnOriginalThatIsNotAsciiReturnsItsHeader) {
  ReportFacts facts = FailedFacts();
  facts.content = "Subject: gr\xC3\xBC\xC3\x9F = x\r\n\r\ngr\xC3\xBC\xC3\x9F\r\n";
  facts.content_is_full = true;
  const Report report = BuildReport(facts);
  ExpectSound(report);
  EXPECT_FALSE(report.has_8bit);
  EXPECT_NE(report.bytes.find("Content-Type: text/rfc822-headers\r\n"
                              "Content-Transfer-Encoding: quoted-printable\r\n\r\n"
                              "Subject: gr=C3=BC=C3=9F =3D x\r\n"),
            std::string::npos)
      << report.bytes;
}

TEST(ReportTest, InternationalAddressesAreWrittenInAsciiForOthers) {
  ReportFacts facts = FailedFacts();
  facts.recipients[0].address = "\xC3\xBC+x@one.test";
  const Report report = BuildReport(facts);
  EXPECT_FALSE(report.has_8bit);
  EXPECT_FALSE(report.needs_smtputf8);
  EXPECT_NE(report.bytes.find("Final-Recipient: utf-8; \\x{FC}\\x{2B}x@one.test\r\n"),
            std::string::npos)
      << report.bytes;
  EXPECT_NE(report.bytes.find("Content-Type: message/delivery-status\r\n"), std::string::npos);
}

TEST(TextLinesTest, QuotedPrintableLinesEndWithinTheirColumnsAndWithoutBlanks) {
  std::string out;
  AppendQuotedPrintable(std::string(80, 'a') + "\r\nblank \r\n" + std::string(30, '\xFF'), out);
  EXPECT_EQ(
      out, std::string(75, 'a') + "=\r\n" + std::string(5, 'a') + "\r\nblank=20\r\n" + [] {
        std::string encoded;
        for (int i = 0; i < 30; ++i) encoded += i == 25 ? "=\r\n=FF" : "=FF";
        return encoded;
      }());
}

TEST(ReportTest, ReturnsContentOnlyWithFailuresAndWithinTheBound) {
  EXPECT_TRUE(ReturnsFullContent(false, NoticeKind::kFailed, 1000, 65536));
  EXPECT_FALSE(ReturnsFullContent(true, NoticeKind::kFailed, 1000, 65536));
  EXPECT_FALSE(ReturnsFullContent(false, NoticeKind::kFailed, 65537, 65536));
  EXPECT_FALSE(ReturnsFullContent(false, NoticeKind::kFailed, 70'000, 1'000'000));
  EXPECT_FALSE(ReturnsFullContent(false, NoticeKind::kDelayed, 1000, 65536));
}

TEST(XtextTest, OnlyPrintableXtextDecodes) {
  std::string out;
  EXPECT_TRUE(DecodeXtext("a+2Bb+3D", &out));
  EXPECT_EQ(out, "a+b=");
  for (const char* bad : {"", "a+", "a+2", "a+2b", "a=b", "a b", "a+0A", "a+FF", "a\x7F"}) {
    EXPECT_FALSE(DecodeXtext(bad, &out)) << bad;
  }
}

TEST(ExplainTest, WithoutATopicTheStatusCodeDecides) {
  constexpr ReplyTopic kNone = ReplyTopic::kUnknown;
  EXPECT_EQ(ExplainStatus("5.4.6", 554, kNone, "x.test"), "The message is in a mail loop.");
  EXPECT_EQ(ExplainStatus("", 554, kNone, "x.test"), "x.test refused the message.");
  EXPECT_EQ(ExplainStatus("nonsense", 451, kNone, "x.test"), "x.test deferred the message.");
  EXPECT_EQ(ExplainStatus("5.99.99", 550, kNone, "{}"), "{} refused the message.");
}

TEST(ExplainTest, TheStatusCodeOnlyRefinesTheTopic) {
  EXPECT_EQ(ExplainStatus("5.7.1", 550, ReplyTopic::kNoSuchRecipient, "x.test"),
            "There is no mailbox with this name at x.test.");
  EXPECT_EQ(ExplainStatus("5.4.1", 550, ReplyTopic::kNoSuchRecipient, "x.test"),
            "There is no mailbox with this name at x.test.");
  EXPECT_EQ(ExplainStatus("5.2.1", 550, ReplyTopic::kNoSuchRecipient, "x.test"),
            "The mailbox at x.test is disabled.");
  EXPECT_EQ(ExplainStatus("4.2.1", 450, ReplyTopic::kRecipientBusy, "x.test"),
            "The recipient is receiving more mail than x.test allows.");
  EXPECT_EQ(ExplainStatus("5.7.2", 553, ReplyTopic::kPolicy, "x.test"),
            "x.test refused the message for policy reasons.");
  EXPECT_EQ(ExplainStatus("5.3.4", 552, ReplyTopic::kPolicy, "x.test"),
            "The message is larger than x.test accepts.");
}

TEST(ExplainTest, EveryTopicHasItsOwnSentence) {
  std::set<std::string> sentences;
  constexpr int kTopics = static_cast<int>(ReplyTopic::kServer) + 1;
  for (int i = 0; i < kTopics; ++i) {
    sentences.insert(ExplainStatus("5.0.0", 550, static_cast<ReplyTopic>(i), "x.test"));
  }
  EXPECT_EQ(std::ssize(sentences), kTopics);
}

TEST(ExplainTest, OurOwnFindingsAreNotTheRemotesWords) {
  const auto own = [](std::string_view enhanced, std::string_view domain) {
    return ExplainStatus(enhanced, 0, ReplyTopic::kPolicy, domain);
  };
  EXPECT_EQ(own("5.99.99", "{}"), "The message could not be passed on to {}.");
  EXPECT_EQ(own("4.3.0", "x.test"),
            "This mail system cannot pass the message on to x.test at the moment.");
  EXPECT_EQ(own("5.1.3", "x.test"), "The address is malformed.");
  EXPECT_EQ(own("5.3.4", "x.test"), "The message is larger than x.test accepts.");
}

TEST(ExplainTest, MalformedCodesAreReplaced) {
  EXPECT_EQ(CleanEnhanced("5.7.26", 550, true), "5.7.26");
  for (const char* bad :
       {"", "5", "5.1", "5.1.", "5..1", "3.1.1", "5.1.1.1", "5.1234.1", "5.x.1"}) {
    EXPECT_EQ(CleanEnhanced(bad, 550, true), "5.0.0") << bad;
  }
  EXPECT_EQ(CleanEnhanced("", 0, false), "4.0.0");
}

TEST(ExplainTest, ARemotesOwnCodeIsFoundInItsWords) {
  EXPECT_TRUE(BeginsWithStatus("5.7.1 blocked"));
  EXPECT_TRUE(BeginsWithStatus("4.7.28"));
  EXPECT_FALSE(BeginsWithStatus("5.7.1: blocked"));
  EXPECT_FALSE(BeginsWithStatus("blocked 5.7.1"));
}

TEST(RecordedReplyTest, HasNoStatusThatTheReceiverDidNotSend) {
  EXPECT_EQ(RecordedReplyText(554, "4.0.0", "Transaction failed"), "554 Transaction failed");
  EXPECT_EQ(RecordedReplyText(554, "4.0.0", "5.0.0 No"), "554 5.0.0 No");
  EXPECT_EQ(RecordedReplyText(0, "4.4.1", "No answer"), "4.4.1 No answer");
  EXPECT_EQ(ReplyAsReceived("554 4.0.0 Transaction failed"), "554 Transaction failed");
  EXPECT_EQ(ReplyAsReceived("554 5.0.0 No"), "554 5.0.0 No");
}

}  // namespace
}  // namespace holdfast::queue
