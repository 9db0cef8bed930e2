#include "node/runtime/dispatch/route_fallbacks.h"

#include <gtest/gtest.h>

#include "smtp/client/answer.h"
#include "smtp/client/refusal.h"

namespace holdfast::node {
namespace {

bool ReplyCallsForFallback(smtp::Phase phase, std::string_view line,
                           NextHopKind kind = NextHopKind::kHost) {
  RouteSettings route;
  route.pattern = "*";
  route.kind = kind;
  route.login.emplace();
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
  return CallsForFallback(failure, route);
}

TEST(RouteFallbacksTest, AFaultOfTheProviderOrOfOurAccountCallsForIt) {
  using enum smtp::Phase;
  for (const auto& [phase, reply] : {std::pair(kGreeting, "554 No service"),
                                     {kMail, "550 5.7.1 Account suspended"},
                                     {kMail, "451 Maximum credits exceeded"},
                                     {kRcpt, "554 5.7.1 Relay access denied"},
                                     {kRcpt, "550 5.7.1 Sending quota exceeded"},
                                     {kFinalDot, "451 4.3.0 Internal error"},
                                     {kFinalDot, "550 5.7.1 Your account has been disabled"}}) {
    EXPECT_TRUE(ReplyCallsForFallback(phase, reply)) << reply;
    EXPECT_EQ(ReplyCallsForFallback(phase, reply, NextHopKind::kMx), phase == kGreeting) << reply;
  }
}

TEST(RouteFallbacksTest, ARefusedRecipientSenderOrMessageDoesNot) {
  using enum smtp::Phase;
  for (const auto& [phase, reply] :
       {std::pair(kRcpt, "550 5.1.1 No such user"),
        {kRcpt, "452 4.2.2 Mailbox over quota"},
        {kRcpt, "450 4.7.1 Try again later"},
        {kMail, "553 5.7.1 Sender address rejected: not owned by user"},
        {kMail, "552 5.3.4 Message too large"},
        {kFinalDot, "554 5.7.1 Rejected as spam"}}) {
    EXPECT_FALSE(ReplyCallsForFallback(phase, reply)) << reply;
  }
}

}  // namespace
}  // namespace holdfast::node
