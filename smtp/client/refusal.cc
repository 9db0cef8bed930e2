#include "smtp/client/refusal.h"

#include "smtp/protocol/reply_meaning.h"

namespace holdfast::smtp {
namespace {

// RFC 7504: the host never accepts mail, and says so in its greeting.
constexpr int kNoMailHere = 521;

// The subject of an enhanced code (RFC 3463 section 3).
constexpr int kPolicy = 7;

// If the cause does not determine a reply's subject, the command does.
About AboutCommand(Phase phase, const Answer& answer, const SessionLacks& lacks) {
  const EnhancedCode& code = answer.enhanced;
  switch (phase) {
    case Phase::kRoute:
    case Phase::kConnect:
    case Phase::kGreeting:
    case Phase::kEhlo:
      return About::kHost;
    case Phase::kStartTls:
    case Phase::kAuth:
      return About::kSession;
    case Phase::kMail: {
      // So far the server knows only the sender, this host and the session.
      const bool unspecific = code.subject == 0 || (code.subject == kPolicy && code.detail <= 1);
      if (unspecific && lacks.any()) return About::kSession;
      if (answer.meaning.certain && answer.meaning.cause != ReplyCause::kReputation) {
        return About::kMessage;
      }
      return code.subject == kPolicy && code.detail <= 1 ? About::kAddress : About::kMessage;
    }
    case Phase::kRcpt:
      return About::kRecipient;
    case Phase::kData:
    case Phase::kContent:
    case Phase::kFinalDot:
      break;
  }
  return About::kMessage;
}

About WhomItIsAbout(Phase phase, const Answer& answer, const SessionLacks& lacks,
                    ReplyCause cause) {
  if (cause == ReplyCause::kRate) return About::kPace;
  if (cause == ReplyCause::kSession || cause == ReplyCause::kAccount) return About::kSession;
  const bool is_sender = cause == ReplyCause::kSpf || cause == ReplyCause::kSenderDomain;
  // Gmail rate-limits unauthenticated mail with 421 before it begins to reject it.
  if (answer.code == kServiceClosing) return is_sender ? About::kPace : About::kHost;
  if (cause == ReplyCause::kServer && answer.meaning.scope == ReplyScope::kHost)
    return About::kHost;
  if (cause == ReplyCause::kClientAddress || cause == ReplyCause::kSpf) return About::kAddress;
  if (is_sender && phase >= Phase::kMail) return About::kMessage;
  return AboutCommand(phase, answer, lacks);
}

}  // namespace

Refusal JudgeRefusal(Phase phase, const Answer& answer, const SessionLacks& lacks) {
  const ReplyCause cause = answer.meaning.cause;
  const About about = WhomItIsAbout(phase, answer, lacks, cause);
  Refusal refusal{.about = about, .outcome = OutcomeClass::kTemporary, .elsewhere = true};
  if (answer.code < 500 || cause == ReplyCause::kGreylisting) return refusal;
  switch (about) {
    case About::kMessage:
    case About::kRecipient:
      refusal.outcome = OutcomeClass::kPermanent;
      refusal.elsewhere = false;
      break;
    case About::kAddress:
    case About::kHost:
      if (phase >= Phase::kMail || (about == About::kHost && answer.code == kNoMailHere)) {
        refusal.outcome = OutcomeClass::kPermanent;
      }
      break;
    case About::kSession:
    case About::kPace:
      break;
  }
  return refusal;
}

Refusal JudgeMissingOffer(const SessionLacks& lacks) {
  if (lacks.any()) return {};
  return {.about = About::kHost, .outcome = OutcomeClass::kPermanent, .elsewhere = true};
}

}  // namespace holdfast::smtp
