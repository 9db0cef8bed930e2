#include "smtp/reports/text_bounce.h"

#include <gtest/gtest.h>

#include "base/text.h"
#include "smtp/reports/failure.h"

namespace holdfast::smtp {
namespace {

constexpr std::string_view kFromDaemon = "From: MAILER-DAEMON@b.example\nSubject: failure notice";
constexpr std::string_view kAnnIsUnknown = "<ann@b.example>:\nRemote host said: 550 5.1.1 No\n";

// The addresses that certainly do not exist.
std::string UnknownIn(std::string_view text, std::string_view header = kFromDaemon) {
  const Report report = ParseReport(format("{}\n\n{}", header, text));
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

}  // namespace
}  // namespace holdfast::smtp
