#include "smtp/client/refusal.h"

#include <gtest/gtest.h>

#include <string>

#include "base/text.h"
#include "smtp/client/answer.h"
#include "smtp/protocol/reply.h"

namespace holdfast::smtp {
namespace {

// "about outcome", with "+" when other hosts are asked.
std::string Judged(Phase phase, const std::string& reply, const SessionLacks& lacks = {}) {
  ReplyParser parser;
  parser.Feed(reply + "\r\n");
  const Refusal refusal = JudgeRefusal(phase, RemoteRefusal(phase, parser.Take()), lacks);
  return format("{}, {}{}", ToString(refusal.about), ToString(refusal.outcome),
                refusal.elsewhere ? " +" : "");
}

TEST(RefusalTest, WhatIsAboutMessageOrRecipientIsFinal) {
  EXPECT_EQ(Judged(Phase::kRcpt, "550 5.1.1 no such user"), "the recipient, permanent");
  EXPECT_EQ(Judged(Phase::kRcpt, "550"), "the recipient, permanent");
  EXPECT_EQ(Judged(Phase::kRcpt, "552 5.2.2 mailbox full"), "the recipient, permanent");
  EXPECT_EQ(Judged(Phase::kRcpt, "554 5.7.1 relay access denied"), "the recipient, permanent");
  EXPECT_EQ(Judged(Phase::kMail, "552 5.3.4 too big"), "the message, permanent");
  EXPECT_EQ(Judged(Phase::kMail, "553 5.1.8 sender's domain not found"), "the message, permanent");
  EXPECT_EQ(Judged(Phase::kFinalDot, "554 5.7.1 spam"), "the message, permanent");
  EXPECT_EQ(Judged(Phase::kContent, "552 5.3.4 too big"), "the message, permanent");
  // From the content on, words may be about what is written there.
  EXPECT_EQ(Judged(Phase::kFinalDot, "550 5.7.1 a link says starttls"), "the message, permanent");
}

TEST(RefusalTest, WhatIsTemporaryIsAskedElsewhere) {
  EXPECT_EQ(Judged(Phase::kMail, "451 try again"), "the message, temporary +");
  EXPECT_EQ(Judged(Phase::kMail, "421 closing"), "the host, temporary +");
  EXPECT_EQ(Judged(Phase::kMail, "452 4.3.1 no space"), "the host, temporary +");
  EXPECT_EQ(Judged(Phase::kRcpt, "450 4.2.0 greylisted"), "the recipient, temporary +");
  EXPECT_EQ(Judged(Phase::kFinalDot, "451 4.3.0 filter away"), "the message, temporary +");
  EXPECT_EQ(Judged(Phase::kRcpt, "451 4.3.0 lookup failure"), "the recipient, temporary +");
  EXPECT_EQ(Judged(Phase::kRcpt, "452 4.3.1 no space"), "the host, temporary +");
  // A backup MX may queue mail for a full mailbox.
  EXPECT_EQ(Judged(Phase::kRcpt, "452 4.2.2 over quota"), "the recipient, temporary +");
}

TEST(RefusalTest, AGreylistThatSaysItAsAFinalRefusalMeansLater) {
  EXPECT_EQ(Judged(Phase::kRcpt, "550 5.7.1 greylisted, come back in 5 minutes"),
            "the recipient, temporary +");
}

TEST(RefusalTest, WhatTheSessionLackedIsNeverFinal) {
  EXPECT_EQ(Judged(Phase::kMail, "530 5.7.0 Must issue a STARTTLS command first"),
            "the session, temporary +");
  EXPECT_EQ(Judged(Phase::kRcpt, "530 5.7.1 login first"), "the session, temporary +");
  EXPECT_EQ(Judged(Phase::kMail, "550 5.7.10 encryption needed"), "the session, temporary +");
  EXPECT_EQ(Judged(Phase::kMail, "554 TLS required"), "the session, temporary +");
  EXPECT_EQ(Judged(Phase::kMail, "503 5.5.1 EHLO first"), "the session, temporary +");
  // A server that doesn't say what it wants, in a session that had less than it offers.
  EXPECT_EQ(Judged(Phase::kMail, "550 no", {.tls = true}), "the session, temporary +");
  EXPECT_EQ(Judged(Phase::kMail, "554 5.7.1 no", {.esmtp = true}), "the session, temporary +");
  EXPECT_EQ(Judged(Phase::kMail, "550 no"), "the message, permanent");
  EXPECT_EQ(Judged(Phase::kRcpt, "550 5.1.1 no such user", {.tls = true}),
            "the recipient, permanent");
}

TEST(RefusalTest, WhatIsAboutOurAddressIsAskedElsewhereFirst) {
  for (const char* reply :
       {"550 5.7.25 no name for 2001:db8::1", "554 5.7.1 Client host [192.0.2.1] rejected",
        "550 5.7.1 blocked using list.example", "550 5.7.606 banned sending IP [192.0.2.1]",
        "550 5.7.1 does not meet IPv6 guidelines regarding PTR records", "550 5.7.23 SPF failed"}) {
    EXPECT_EQ(Judged(Phase::kMail, reply), "our address, permanent +") << reply;
    EXPECT_EQ(Judged(Phase::kRcpt, reply), "our address, permanent +") << reply;
    EXPECT_EQ(Judged(Phase::kFinalDot, reply), "our address, permanent +") << reply;
    EXPECT_EQ(Judged(Phase::kGreeting, reply), "our address, temporary +") << reply;
  }
  // At MAIL policy can't be about much else.
  EXPECT_EQ(Judged(Phase::kMail, "550 5.7.1 access denied"), "our address, permanent +");
}

TEST(RefusalTest, AGreetingIsFinalOnlyFromAHostThatNeverTakesMail) {
  EXPECT_EQ(Judged(Phase::kGreeting, "521 no mail here"), "the host, permanent +");
  EXPECT_EQ(Judged(Phase::kGreeting, "521 5.7.1 blocked using list.example"),
            "our address, temporary +");
  EXPECT_EQ(Judged(Phase::kGreeting, "554 no service"), "the host, temporary +");
  EXPECT_EQ(Judged(Phase::kEhlo, "550 no"), "the host, temporary +");
}

TEST(RefusalTest, LimitsOfProvidersPassWhateverTheirCode) {
  EXPECT_EQ(Judged(Phase::kMail, "421 4.7.28 too much mail from you"), "our pace, temporary +");
  EXPECT_EQ(Judged(Phase::kGreeting, "554 too many connections"), "our pace, temporary +");
  EXPECT_EQ(Judged(Phase::kAuth, "421 4.7.0 Maximum number of connections from user+IP exceeded"),
            "our pace, temporary +");
  EXPECT_EQ(Judged(Phase::kRcpt, "550 5.4.5 daily sending quota exceeded"),
            "our pace, temporary +");
  EXPECT_EQ(Judged(Phase::kFinalDot, "554 5.2.0 Exception:SubmissionQuotaExceededException"),
            "our pace, temporary +");
}

TEST(RefusalTest, ProvidersAreJudgedByTheReplyTable) {
  EXPECT_EQ(Judged(Phase::kMail, "553 5.7.2 [TSS09] All messages will be permanently deferred"),
            "our address, permanent +");
  EXPECT_EQ(Judged(Phase::kRcpt, "550 5.7.511 Access denied, banned sender[192.0.2.1]"),
            "our address, permanent +");
  EXPECT_EQ(Judged(Phase::kFinalDot, "554 5.7.9 Message not accepted for policy reasons"),
            "the message, permanent");
  EXPECT_EQ(Judged(Phase::kFinalDot, "432 4.3.2 Concurrent connections limit exceeded"),
            "our pace, temporary +");
  EXPECT_EQ(Judged(Phase::kRcpt, "550 5.1.1 <gone@fullthrottle.example>: User unknown"),
            "the recipient, permanent");
  EXPECT_EQ(Judged(Phase::kFinalDot, "421 4.7.30 rate limited because DKIM does not pass"),
            "our pace, temporary +");
  EXPECT_EQ(Judged(Phase::kGreeting, "554 5.7.30 no"), "the host, temporary +");
}

TEST(RefusalTest, AnOfferThatIsMissingIsFinalOnlyIfTheHostNeverMakesIt) {
  EXPECT_EQ(JudgeMissingOffer({}).outcome, OutcomeClass::kPermanent);
  EXPECT_TRUE(JudgeMissingOffer({}).elsewhere);
  EXPECT_EQ(JudgeMissingOffer({.esmtp = true}).outcome, OutcomeClass::kTemporary);
  EXPECT_EQ(JudgeMissingOffer({.tls = true}).outcome, OutcomeClass::kTemporary);
}

}  // namespace
}  // namespace holdfast::smtp
