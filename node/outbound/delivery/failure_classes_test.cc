
#include <gtest/gtest.h>

#include "node/outbound/delivery/failure_classes.h"
#include "smtp/client/answer.h"
#include "smtp/client/refusal.h"

namespace holdfast::node {
namespace {

bool FailureOfLine(smtp::Phase phase, std::string_view line,
                   NextHopKind kind = NextHopKind::kHost) {
  RouteSettings route;
  route.pattern = "*";
  route.kind = kind;
  const smtp::ReplyFacts reply = smtp::RecordedReply(line);
  smtp::RecipientOutcome failure;
  failure.phase = phase;
  failure.answer.from_remote = true;
  failure.answer.code = reply.code;
  failure.answer.enhanced = reply.enhanced;
  failure.answer.lines = {std::string(reply.text)};
  failure.answer.meaning = smtp::ClassifyAnswer(phase, failure.answer, {.configured = true}, {});
  const smtp::Refusal refusal = smtp::JudgeRefusal(phase, failure.answer, {});
  failure.outcome = refusal.outcome;
  failure.about = refusal.about;
  return IsHopFailure(failure, route);
}

TEST(HopFailureTest, AFaultOfTheProviderOrOfOurAccountCallsForIt) {
  using enum smtp::Phase;
  for (const auto& [phase, reply] :
       {std::pair(kGreeting, "554 No service"),
        {kMail, "550 5.7.1 Account suspended"},
        {kMail, "451 Maximum credits exceeded"},
        {kFinalDot, "554 Message rejected: Sending paused for this account."},
        {kRcpt, "550 Domain a.test has exceeded the max emails per hour (200) allowed."},
        {kRcpt, "550 5.7.1 Sending quota exceeded"},
        {kFinalDot, "550 5.7.705 Access denied, tenant has exceeded threshold"},
        {kFinalDot, "550 5.7.1 Your account has been disabled"}}) {
    EXPECT_TRUE(FailureOfLine(phase, reply)) << reply;
    EXPECT_EQ(FailureOfLine(phase, reply, NextHopKind::kMx), phase == kGreeting) << reply;
  }
}

TEST(HopFailureTest, AReplyThatMayConcernOneMessageNeedsMoreEvidence) {
  using enum smtp::Phase;
  for (const auto& [phase, reply] : {std::pair(kRcpt, "554 5.7.1 Relay access denied"),
                                     {kMail, "550 No"},
                                     {kFinalDot, "552 5.2.2 Mailbox over quota"},
                                     {kFinalDot, "451 4.3.0 Internal error"}})
    EXPECT_FALSE(FailureOfLine(phase, reply)) << reply;
}

TEST(HopFailureTest, ARefusedRecipientSenderOrMessageDoesNot) {
  using enum smtp::Phase;
  for (const auto& [phase, reply] :
       {std::pair(kRcpt, "550 5.1.1 No such user"),
        {kRcpt, "452 4.2.2 Mailbox over quota"},
        {kRcpt, "450 4.7.1 Try again later"},
        {kMail, "553 5.7.1 Sender address rejected: not owned by user"},
        {kMail, "552 5.3.4 Message too large"},
        {kFinalDot, "554 5.7.1 Rejected as spam"}}) {
    EXPECT_FALSE(FailureOfLine(phase, reply)) << reply;
  }
}

}  // namespace
}  // namespace holdfast::node
