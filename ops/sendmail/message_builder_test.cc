#include "ops/sendmail/message_builder.h"

#include <gtest/gtest.h>

namespace holdfast::sendmail {
namespace {

using Words = std::vector<std::string>;

const CallerFacts kFacts = {.account = "root",
                            .full_name = "Ruth \"Root\"",
                            .domain = "web1.example",
                            .date = "Thu, 24 Dec 2026 03:04:05 +0100",
                            .unique = "1.2"};
constexpr std::string_view kAdded =
    "Date: Thu, 24 Dec 2026 03:04:05 +0100\r\nMessage-ID: <1.2@web1.example>\r\n";
constexpr std::string_view kWhole = "Date: d\r\nMessage-ID: <m>\r\nFrom: a@x.example\r\n";

BuiltMessage FromHeader(const std::string& text) {
  Options options;
  options.recipients_from_header = true;
  return BuildMessage(options, kFacts, text);
}

BuiltMessage To(const std::string& recipient, const std::string& text) {
  Options options;
  options.recipients = {recipient};
  return BuildMessage(options, kFacts, text);
}

std::string Text(std::string_view first, std::string_view second, std::string_view third = "") {
  return std::string(first).append(second).append(third);
}

TEST(MessageBuilderTest, CronsMailIsOneThatEveryServerTakes) {
  const BuiltMessage letter = To("root",
                                 "From: root (Cron Daemon)\nTo: root\nSubject: Cron <root@web1> x\n"
                                 "Content-Type: text/plain; charset=UTF-8\n\ndone\n");
  EXPECT_EQ(letter.problem, "");
  EXPECT_EQ(letter.sender, "root@web1.example");
  EXPECT_EQ(letter.recipients, Words{"root"}) << "the relay knows who that is";
  EXPECT_EQ(letter.content,
            Text("From: root@web1.example (Cron Daemon)\r\nTo: root@web1.example\r\n"
                 "Subject: Cron <root@web1> x\r\nContent-Type: text/plain; charset=UTF-8\r\n",
                 kAdded, "\r\ndone\r\n"));
}

TEST(MessageBuilderTest, ATextAloneBecomesABody) {
  const BuiltMessage letter = To("jane@x.example", "disk is full\nat 12:30");
  EXPECT_EQ(letter.content, Text(kAdded, "From: \"Ruth \\\"Root\\\"\" <root@web1.example>\r\n",
                                 "\r\ndisk is full\r\nat 12:30\r\n"));
}

TEST(MessageBuilderTest, RecipientsComeFromTheHeaderAndBccGoes) {
  const BuiltMessage letter = FromHeader(
      Text("To: A <a@x.example>,\r\n b@x.example\r\nCC: a@x.example\r\nbcc: secret@x.example,\r\n"
           "\tother@x.example\r\n",
           kWhole, "\r\nHi\r\n"));
  EXPECT_EQ(letter.recipients,
            (Words{"a@x.example", "b@x.example", "secret@x.example", "other@x.example"}));
  EXPECT_EQ(letter.content, Text("To: A <a@x.example>,\r\n b@x.example\r\nCC: a@x.example\r\n",
                                 kWhole, "\r\nHi\r\n"));
}

TEST(MessageBuilderTest, AResentMessageGoesToItsResentRecipients) {
  const std::string latest =
      "Resent-From: r@x.example\r\nResent-To: new@x.example\r\nResent-Bcc: blind@x.example\r\n";
  const std::string former = "Resent-From: q@x.example\r\nResent-To: former@x.example\r\n";
  const BuiltMessage letter =
      FromHeader(latest + former + Text("To: first@x.example\r\n", kWhole, "\r\nHi\r\n"));
  EXPECT_EQ(letter.recipients, (Words{"new@x.example", "blind@x.example"}));
  EXPECT_EQ(letter.content.find("blind"), std::string::npos);
}

TEST(MessageBuilderTest, LineEndsOfAnyKindAndOctetsOfAnyKindPass) {
  const BuiltMessage letter = To("a@x.example", Text("", "Subject: x\r",
                                                     "\rGr\xfc\xdf"
                                                     "e\rend\n"));
  EXPECT_NE(letter.content.find("Subject: x\r\n"), std::string::npos);
  EXPECT_TRUE(
      letter.content.ends_with("\r\n\r\nGr\xfc\xdf"
                               "e\r\nend\r\n"));
}

TEST(MessageBuilderTest, TheSenderIsWhomTheCallerNames) {
  Options options;
  options.recipients = {"a@x.example"};
  options.sender = "news@shop.example";
  options.full_name = "Jörg";
  const BuiltMessage named = BuildMessage(options, kFacts, "\nHi\n");
  EXPECT_EQ(named.sender, "news@shop.example");
  EXPECT_NE(named.content.find("From: =?utf-8?Q?J=C3=B6rg?= <news@shop.example>\r\n"),
            std::string::npos);
  options.sender = "<>";
  EXPECT_EQ(BuildMessage(options, kFacts, "\nHi\n").sender, "");
  options.sender = "John Doe";
  EXPECT_EQ(BuildMessage(options, kFacts, "\nHi\n").problem,
            "-f: `John Doe` is not a valid address");
}

TEST(MessageBuilderTest, OddArgumentsOfEarlierReleasesKeepTheirMeaning) {
  Options options;
  options.recipients = {"root <>"};
  const auto build = [&options](const char* sender) {
    options.sender = sender;
    return BuildMessage(options, kFacts, "\nHi\n");
  };
  for (const char* sender : {"a@x.example (b@y.example", "Jo <a@x.example> (b@y.example",
                             "<a@x.example> b@y.example", "a@x.example <>"}) {
    EXPECT_EQ(build(sender).problem, "") << sender;
    EXPECT_EQ(build(sender).sender, "a@x.example") << sender;
  }
  EXPECT_EQ(build("cron <>").sender, build("cron").sender);
  EXPECT_EQ(build("cron").recipients, Words{"root"});
  for (const char* sender : {"a@x.example b@y.example", "a@x.example, <b@y.example>",
                             "<a@x.example>, b@y.example", "Jo <a b>", "(b@y.example"})
    EXPECT_NE(build(sender).problem, "") << sender;
}

TEST(MessageBuilderTest, AnInvalidEntryDoesNotStopTheOthers) {
  const BuiltMessage letter =
      FromHeader("To: Undisclosed\n Recipients, jane@\nBcc: a@x.example\n\nHi\n");
  EXPECT_EQ(letter.problem, "");
  EXPECT_EQ(letter.recipients, Words{"a@x.example"});
  EXPECT_EQ(letter.invalid_recipients, (Words{"Undisclosed   Recipients", "jane@"}));
}

TEST(MessageBuilderTest, AnAddressAtLocalhostIsALocalName) {
  EXPECT_EQ(
      To("root@LocalHost, root, www@localhost.localdomain, a@localhost.example", "x").recipients,
      (Words{"root", "www", "a@localhost.example"}));
}

TEST(MessageBuilderTest, NulBecomesABlank) {
  EXPECT_TRUE(To("root", std::string("\na\0b\n", 5)).content.ends_with("\r\n\r\na b\r\n"));
}

TEST(MessageBuilderTest, WhatHasNoRecipientSaysWhy) {
  EXPECT_EQ(FromHeader("To: John Doe\n\nHi\n").problem,
            "`John Doe` is not a valid address; the message was not sent");
  EXPECT_EQ(FromHeader("To: undisclosed-recipients:;\n\nHi\n").problem,
            "no recipients: To, Cc and Bcc contain no address");
}

TEST(MessageBuilderTest, ALineWithADotAloneEndsIt) {
  EXPECT_EQ(FindLoneDot("a\n.\nb", 0), 2u);
  EXPECT_EQ(FindLoneDot(".\r\n", 0), 0u);
  EXPECT_EQ(FindLoneDot("a\n..\n.b\n", 0), std::string_view::npos);
  // The input arrived in two pieces.
  for (size_t scanned = 0; scanned < 5; ++scanned) {
    EXPECT_EQ(FindLoneDot("ab\n.\n", scanned), 3u) << scanned;
  }
}

}  // namespace
}  // namespace holdfast::sendmail
