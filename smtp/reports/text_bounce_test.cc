#include "smtp/reports/text_bounce.h"

#include <gtest/gtest.h>

#include "base/text.h"
#include "smtp/reports/failure.h"

namespace holdfast::smtp {
namespace {

constexpr std::string_view kFromDaemon = "From: MAILER-DAEMON@b.example\nSubject: failure notice";
constexpr std::string_view kAnnIsUnknown = "<ann@b.example>:\nRemote host said: 550 5.1.1 No\n";

// The addresses that certainly do not exist.
std::string UnknownIn(std::string_view text, std::string_view header = kFromDaemon,
                      bool null_sender = false) {
  const Report report = ParseReport(format("{}\n\n{}", header, text), null_sender);
  std::string addresses;
  for (const ReportedRecipient& one : report.recipients) {
    if (!ClassifyFailure(report, one).meaning.IsCertainly(ReplyCause::kNoSuchRecipient)) continue;
    addresses += format("<{}>", one.final_recipient);
  }
  return addresses;
}

TEST(TextBounceTest, EachRecipientHasItsOwnReason) {
  EXPECT_EQ(UnknownIn(format("<bob@b.example>:\nMailbox full\n\n{}", kAnnIsUnknown)),
            "<ann@b.example>");
  EXPECT_EQ(UnknownIn("  ann@b.example\n    Unrouteable address\n"), "<ann@b.example>");
  EXPECT_EQ(UnknownIn("The user may not exist.\n\nann@b.example\n host said: 554 Spam\n"), "");
}

TEST(TextBounceTest, DelaysAndRefusedSendersNameNoUnknownRecipient) {
  EXPECT_EQ(UnknownIn(format("It has not yet been delivered.\n\n{}", kAnnIsUnknown)), "");
  EXPECT_EQ(UnknownIn("ann@b.example\n after MAIL FROM:<a@a.example>:\n 550 User unknown\n"), "");
  EXPECT_EQ(UnknownIn("ann@b.example\n host said: 450 User unknown\n"), "");
}

TEST(TextBounceTest, TheReturnedMessageIsNotRead) {
  EXPECT_EQ(UnknownIn(format("Not delivered.\n--- Original message ---\n{}", kAnnIsUnknown)), "");
  EXPECT_EQ(UnknownIn("Not delivered.\n Subject: No such user\n"), "");
}

TEST(TextBounceTest, RepliesAreNoBounces) {
  for (const char* header :
       {"From: ann@b.example\nSubject: Look", "From: ann@b.example\nSubject: Re: failure notice",
        "From: postmaster@b.example\nSubject: Automatic reply: News",
        "From: postmaster@b.example\nSubject: Out of office"}) {
    EXPECT_EQ(UnknownIn(kAnnIsUnknown, header), "") << header;
  }
}

TEST(TextBounceTest, AnAliasIsToldFromItsTarget) {
  const auto found = ReadTextBounce(
      kFromDaemon, "ann@b.example\n (generated from all@b.example)\n No such user\n");
  ASSERT_EQ(found.size(), 1);
  EXPECT_EQ(found[0].original_recipient, "all@b.example");
}

TEST(TextBounceTest, AFailureOfSomethingElseIsNoBounce) {
  for (const char* mail :
       {"From: ann@b.example\nSubject: Undeliverable parcel\n\n"
        "My parcel was not delivered. Your shop says that my account does not exist.",
        "From: postmaster@b.example\nAuto-Submitted: auto-replied\n\n"
        "We cannot reach you by phone: the customer account was not found in our records.",
        "From: ann@b.example\nSubject: Away\n\nPlease call: 555 0100",
        "From: ann@b.example\nSubject: Away\n\nPlease call: 552 0100"}) {
    for (const bool null_sender : {false, true}) {
      EXPECT_EQ(ParseReport(mail, null_sender).kind, ReportKind::kUnknown) << mail;
    }
  }
}

TEST(TextBounceTest, TheNullSenderAndAQuotedReplySuffice) {
  EXPECT_EQ(UnknownIn(kAnnIsUnknown, "From: noreply@b.example\nSubject: Notice", true),
            "<ann@b.example>");
}

TEST(TextBounceTest, AnUnknownHostIsAMissingDomain) {
  EXPECT_EQ(UnknownIn("550 <a@b.example>... Host unknown (Name server: b.example: host not found)"),
            "<>");
}

TEST(TextBounceTest, WhateverTextThereIsIsRead) {
  const std::string html =
      "<style>p {}</style><!-- said: 554 Spam --><P>&lt;ann&#64;b.example&gt;:<br>\n"
      "said: <b>550</b>&nbsp;5.1.1 User unknown</P><p>Read our spam policy";
  const std::string plain(kAnnIsUnknown);
  const std::pair<std::string, std::string> cases[] = {
      {"text/html", html},
      {"text/html", plain},
      {"text/enriched", plain},
      {"multipart/mixed", plain},
      {"multipart/mixed; boundary=b", plain},
      {"multipart/report; boundary=b", plain},
      {"multipart/report; boundary=b", plain + "\n--- Original message ---\n"},
      {"multipart/alternative; boundary=b",
       "--b\n\nSee the HTML.\n--b\nContent-Type: text/html\n\n" + html + "\n--b--\n"},
  };
  for (const auto& [type, body] : cases) {
    EXPECT_EQ(UnknownIn(body, format("{}\nContent-Type: {}", kFromDaemon, type)), "<ann@b.example>")
        << type;
  }
  for (size_t size = 0; size < html.size(); ++size) {
    EXPECT_LE(ParseReport("Content-Type: text/html\n\n" + html.substr(0, size)).explanation.size(),
              size + 2);
  }
}

}  // namespace
}  // namespace holdfast::smtp
