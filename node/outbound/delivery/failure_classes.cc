#include "node/outbound/delivery/failure_classes.h"

namespace holdfast::node {
namespace {

using smtp::OutcomeClass;
using smtp::ReplyCause;

}  // namespace

bool RefusesAddress(const smtp::RecipientOutcome& outcome) {
  return outcome.answer.meaning.IsCertainly(smtp::ReplyCause::kClientAddress) ||
         outcome.answer.meaning.IsCertainly(smtp::ReplyCause::kSpf);
}

bool DeniesRelaying(const smtp::RecipientOutcome& outcome) {
  return outcome.outcome == OutcomeClass::kPermanent &&
         outcome.answer.meaning.IsCertainly(smtp::ReplyCause::kRelaying);
}

bool IsFailureOfHost(const smtp::RecipientOutcome& outcome) {
  using enum smtp::ReplyCause;
  const smtp::ReplyMeaning& meaning = outcome.answer.meaning;
  return outcome.outcome == OutcomeClass::kTemporary &&
         (meaning.cause == kUnknown || meaning.cause == kServer || meaning.cause == kRelaying);
}

bool IsSpecificToDestination(const smtp::RecipientOutcome& one) {
  return one.phase == smtp::Phase::kRoute || one.phase == smtp::Phase::kStartTls ||
         (one.phase == smtp::Phase::kRcpt && one.answer.from_remote && !one.answer.meaning.certain);
}

bool RefusesAnyMail(const smtp::RecipientOutcome& one) {
  const smtp::ReplyMeaning& meaning = one.answer.meaning;
  if (!one.answer.from_remote || one.answer.code < 400) return false;
  const bool is_wide = meaning.scope >= smtp::ReplyScope::kDomain;
  return one.phase == smtp::Phase::kMail ? is_wide || !meaning.certain
                                         : one.phase == smtp::Phase::kRcpt && is_wide;
}

std::optional<PathResult> PathFailureOf(const smtp::RecipientOutcome& one, uint64_t content_bytes,
                                        bool by_mx) {
  using Code = smtp::EnhancedCode;
  const bool permanent = one.outcome == smtp::OutcomeClass::kPermanent;
  if (!permanent && one.outcome != smtp::OutcomeClass::kTemporary) return std::nullopt;
  const smtp::Answer& answer = one.answer;
  if (answer.from_remote &&
      (one.about == smtp::About::kPace || one.about == smtp::About::kAddress ||
       answer.meaning.cause == smtp::ReplyCause::kReputation ||
       answer.meaning.cause == smtp::ReplyCause::kContent)) {
    return std::nullopt;
  }
  // A node that can connect to a next hop which leads back here would only loop the mail.
  if (one.phase == smtp::Phase::kRoute && answer.enhanced == Code{4, 4, 6}) return std::nullopt;
  if (one.phase < smtp::Phase::kAuth) return PathResult{one.phase, permanent, answer.from_remote};
  if (by_mx && RefusesAnyMail(one)) return PathResult{smtp::Phase::kRcpt, permanent, true};
  const PathResult missing{.phase = smtp::Phase::kMail,
                           .permanent = true,
                           .bytes = answer.enhanced == Code{5, 3, 4} ? content_bytes : 0,
                           .eight_bit = answer.enhanced == Code{5, 6, 3},
                           .smtputf8 = answer.enhanced == Code{5, 6, 7}};
  const bool lacks_any = missing.bytes > 0 || missing.eight_bit || missing.smtputf8;
  return lacks_any && !answer.from_remote ? std::optional(missing) : std::nullopt;
}

bool IsUnrecognized(const smtp::RecipientOutcome& one) {
  const smtp::ReplyMeaning& meaning = one.answer.meaning;
  return one.outcome == smtp::OutcomeClass::kPermanent && one.answer.from_remote &&
         !meaning.certain && !meaning.rule &&
         (one.phase == smtp::Phase::kMail || one.phase == smtp::Phase::kRcpt) &&
         (meaning.cause == smtp::ReplyCause::kUnknown ||
          meaning.cause == smtp::ReplyCause::kPolicy);
}

bool IsAboutSender(ReplyCause cause) {
  return cause == ReplyCause::kSpf || cause == ReplyCause::kSenderDomain;
}

bool IsAboutAddress(const smtp::RecipientOutcome& one) {
  return one.about == smtp::About::kAddress && !IsAboutSender(one.answer.meaning.cause);
}

bool SuggestsWiderFault(const smtp::RecipientOutcome& refusal, bool configured) {
  const smtp::ReplyMeaning& meaning = refusal.answer.meaning;
  if (!refusal.answer.from_remote || refusal.answer.code < 400 ||
      meaning.wait > absl::ZeroDuration()) {
    return false;
  }
  if (meaning.IsCertainly(ReplyCause::kRelaying)) return configured;
  // A route without TLS or a login. Its pause spares each message an attempt of its own.
  if (meaning.cause == ReplyCause::kSession && meaning.explanation != nullptr)
    return configured && refusal.phase >= smtp::Phase::kMail;
  if (meaning.IsCertainly(ReplyCause::kClientAddress))
    return refusal.about == smtp::About::kAddress;
  if (refusal.outcome != OutcomeClass::kPermanent) return false;
  return IsAboutSender(meaning.cause) || meaning.cause == ReplyCause::kUnencrypted ||
         (refusal.about == smtp::About::kAddress && refusal.phase == smtp::Phase::kMail);
}

bool IsConclusive(const smtp::RecipientOutcome& one) {
  return one.outcome == OutcomeClass::kPermanent && one.phase >= smtp::Phase::kMail &&
         (one.answer.meaning.IsCertainly(ReplyCause::kNoSuchRecipient) ||
          one.answer.meaning.IsCertainly(ReplyCause::kSize));
}

bool IsConfigurationFault(const smtp::ReplyMeaning& meaning, bool passed_spf) {
  return meaning.IsCertainly(smtp::ReplyCause::kRelaying) ||
         meaning.IsCertainly(smtp::ReplyCause::kClientAddress) ||
         (passed_spf && meaning.IsCertainly(smtp::ReplyCause::kSpf));
}

SourceVerdict SourceVerdictOf(const smtp::RecipientOutcome& one) {
  using smtp::About;
  if (one.outcome == smtp::OutcomeClass::kDelivered) return SourceVerdict::kAccepted;
  if (one.outcome == smtp::OutcomeClass::kNotAttempted) return SourceVerdict::kNeutral;
  if (!one.answer.from_remote) {
    const bool is_early = one.phase >= smtp::Phase::kConnect && one.phase <= smtp::Phase::kEhlo;
    return is_early ? SourceVerdict::kUnreached : SourceVerdict::kNeutral;
  }
  if (one.about == About::kPace) return SourceVerdict::kThrottled;
  const smtp::ReplyCause cause = one.answer.meaning.cause;
  if (cause == smtp::ReplyCause::kGreylisting) return SourceVerdict::kNeutral;
  if (cause == smtp::ReplyCause::kSpf) return SourceVerdict::kNotForMail;
  if (one.about == About::kAddress) {
    // The receiver's other domains still accept this address.
    if (one.answer.meaning.scope == smtp::ReplyScope::kDomain) return SourceVerdict::kNotForMail;
    return one.answer.code >= 500 ? SourceVerdict::kBlocked : SourceVerdict::kDeferred;
  }
  const bool is_closed = one.about == About::kHost && one.outcome == smtp::OutcomeClass::kTemporary;
  return is_closed ? SourceVerdict::kDeferred : SourceVerdict::kNeutral;
}

bool IsAboutWhatWeSend(const smtp::RecipientOutcome& one) {
  const smtp::ReplyMeaning& meaning = one.answer.meaning;
  return meaning.cause == smtp::ReplyCause::kContent ||
         meaning.cause == smtp::ReplyCause::kReputation ||
         (meaning.cause == smtp::ReplyCause::kClientAddress && !meaning.certain);
}

bool IsHopFailure(const smtp::RecipientOutcome& failure, const RouteSettings& route) {
  using enum smtp::ReplyCause;
  const bool is_temporary = failure.outcome == OutcomeClass::kTemporary;
  if (!is_temporary && failure.outcome != OutcomeClass::kPermanent) return false;
  const bool is_configured = route.kind != NextHopKind::kMx;
  if (failure.phase < smtp::Phase::kMail)
    return failure.about > smtp::About::kRecipient && (is_temporary || is_configured);
  if (!is_configured) return false;
  if (!failure.answer.from_remote) return is_temporary && failure.about == smtp::About::kHost;
  const smtp::ReplyMeaning& meaning = failure.answer.meaning;
  if (failure.answer.code == 421 ||
      (meaning.rule && (meaning.wait > absl::ZeroDuration() || meaning.cause == kAccount)))
    return true;
  for (const ReplyCause cause : {kRate, kSession, kUnencrypted, kClientAddress}) {
    if (meaning.IsCertainly(cause)) return true;
  }
  if (failure.phase == smtp::Phase::kRcpt || route.pattern != "*" || route.lmtp) return false;
  // A provider does not have the recipient's mailbox, so it speaks of ours.
  const ReplyCause said = meaning.row == nullptr ? kUnknown : meaning.row->cause;
  return said == kMailboxDisabled ||
         (said == kMailboxFull && (failure.phase == smtp::Phase::kMail || route.login));
}

bool IsOrdinaryRefusal(smtp::ReplyCause cause) {
  using enum smtp::ReplyCause;
  return cause == kMailboxFull || cause == kRecipientBusy || cause == kContent || cause == kSize ||
         cause == kSender || cause == kSenderDomain || cause == kSpf || cause == kGreylisting;
}

bool NeedsGuard(const smtp::RecipientOutcome& refused) {
  if (!refused.answer.from_remote || refused.phase < smtp::Phase::kMail) return true;
  const smtp::ReplyCause cause = refused.answer.meaning.cause;
  if (refused.phase <= smtp::Phase::kRcpt) return !IsOrdinaryRefusal(cause);
  // A recipient that passed RCPT exists, unless the reply says otherwise.
  return cause == smtp::ReplyCause::kNoSuchRecipient || cause == smtp::ReplyCause::kServer;
}

}  // namespace holdfast::node
