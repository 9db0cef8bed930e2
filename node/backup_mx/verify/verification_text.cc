#include "node/backup_mx/verify/verification_text.h"

#include "base/text.h"

namespace holdfast::node {
namespace {

std::string VerifiedTimeText(absl::Time time) {
  return absl::FormatTime("%Y-%m-%d %H:%M:%S UTC", time, absl::UTCTimeZone());
}

std::string CatchAllNote(const VerificationFacts& domain) {
  return format(
      "The primary {} accepts every address of {}, so no address can be verified or learned.",
      domain.primary, domain.name);
}

std::string UnverifiedStep(const UnverifiedUse& use) {
  if (use.result == UnverifiedUse::Result::kUnknown) {
    return "No node was available to count the recipient against the hourly limit.";
  }
  return format(
      "During an outage, {} unverified recipients an hour are accepted for this domain "
      "(unverified_per_hour_max); the last hour had {}.",
      use.limit, use.used);
}

std::string DecisionStep(const VerificationFacts& domain, const RcptDecision& decision) {
  const std::string& primary = domain.primary;
  switch (decision.basis) {
    case RcptBasis::kConfirmedEarlier:
      return format("The primary confirmed the address at {}. That also holds during an outage.",
                    VerifiedTimeText(decision.confirmed_at));
    case RcptBasis::kConfirmedNow:
      return format("The primary {} accepts the address: {}", primary, decision.detail);
    case RcptBasis::kCatchAll:
      return CatchAllNote(domain) + kImportHint;
    case RcptBasis::kAcceptedByBackup:
      return format(
          "A backup host of the primary {} accepts the address, which does not confirm "
          "it: {}",
          primary, decision.detail);
    case RcptBasis::kPrimaryAway:
      return format("The address is not confirmed, and the primary {} is unavailable: {}", primary,
                    decision.detail);
    case RcptBasis::kRefusedEarlier:
    case RcptBasis::kRefusedNow:
      return format("The primary {} refuses the address: {}", primary, decision.detail);
    case RcptBasis::kDistrusted:
      return format(
          "The primary {} refuses the address, but it has just returned from an outage and may "
          "lack its mailboxes: {}",
          primary, decision.detail);
    case RcptBasis::kUnclear:
      return format("The reply of the primary {} does not say whether the address exists: {}",
                    primary, decision.detail);
    case RcptBasis::kProbeLimit:
      return format("This node already sends {} probes a second to the primary {}.",
                    kProbesPerSecondMax, primary);
    case RcptBasis::kProbe:
    case RcptBasis::kNotAsked:
      break;
  }
  return format("The primary {} was not asked: {}", primary, decision.detail);
}

std::string_view DecidedBy(RcptBasis basis) {
  switch (basis) {
    case RcptBasis::kConfirmedEarlier:
    case RcptBasis::kRefusedEarlier:
      return "verification cache";
    case RcptBasis::kCatchAll:
      return "catch-all primary";
    case RcptBasis::kPrimaryAway:
      return "limit of unverified recipients";
    case RcptBasis::kProbeLimit:
    case RcptBasis::kNotAsked:
      return "probe limit";
    default:
      return "primary";
  }
}

std::optional<smtp::Reply> RefusalFor(RcptBasis basis, const UnverifiedUse& unverified) {
  switch (basis) {
    case RcptBasis::kConfirmedEarlier:
    case RcptBasis::kConfirmedNow:
    case RcptBasis::kCatchAll:
    case RcptBasis::kAcceptedByBackup:
      return std::nullopt;
    case RcptBasis::kRefusedEarlier:
    case RcptBasis::kRefusedNow:
      return smtp::Reply(550, {5, 1, 1}, smtp::RefusalReason::kUnknownRecipient,
                         "No such user here");
    case RcptBasis::kPrimaryAway:
      if (unverified.result == UnverifiedUse::Result::kAllowed) return std::nullopt;
      return smtp::Reply(451, {4, 4, 1}, smtp::RefusalReason::kUnverified,
                         "The recipient cannot be verified while the domain's mail server is "
                         "unavailable; try again later");
    default:
      return smtp::Reply(451, {4, 4, 3}, smtp::RefusalReason::kUnverified,
                         "The recipient cannot be verified now; try again later");
  }
}

}  // namespace

RecipientVerdict VerdictOf(const VerificationFacts& domain, const RcptDecision& decision,
                           const UnverifiedUse& unverified, bool explain) {
  RecipientVerdict verdict;
  verdict.refusal = RefusalFor(decision.basis, unverified);
  verdict.decided_by = DecidedBy(decision.basis);
  if (!explain) return verdict;
  verdict.steps.push_back(DecisionStep(domain, decision));
  if (decision.basis == RcptBasis::kPrimaryAway)
    verdict.steps.push_back(UnverifiedStep(unverified));
  return verdict;
}

std::vector<std::string> VerificationNotes(const VerificationFacts& domain, uint64_t confirmed,
                                           bool has_list) {
  if (VerificationCore::AcceptsAll(domain)) return {CatchAllNote(domain)};
  if (has_list) return {};
  return {format(
      "Only addresses that were seen here are verified ({} so far), and a backup MX sees little "
      "mail while the primary works.",
      confirmed)};
}

}  // namespace holdfast::node
