#include "node/outbound/delivery/reply_rules.h"

#include <algorithm>
#include <optional>

#include "node/outbound/delivery/failure_classes.h"
#include "node/outbound/limits/destination_limits.h"
#include "smtp/client/answer.h"
#include "smtp/client/refusal.h"
#include "smtp/protocol/address.h"
#include "smtp/protocol/reply_meaning.h"

namespace holdfast::node {
namespace {

// The subject of an enhanced code (RFC 3463 3.3).
constexpr int kMailboxStatus = 2;

// Sets the answer's meaning. Returns what follows if a rule of the policy has set the cause.
std::optional<smtp::Refusal> Reclassify(smtp::ReplyRules rules, const smtp::ReplyFacts& origin,
                                        smtp::Phase phase, smtp::Answer* answer) {
  if (!answer->from_remote || answer->code < 400) return std::nullopt;
  if (rules.empty() && !origin.configured && !origin.shared) return std::nullopt;
  answer->meaning = smtp::ClassifyAnswer(phase, *answer, origin, rules);
  if (!answer->meaning.rule || !rules[*answer->meaning.rule].cause) return std::nullopt;
  const smtp::Refusal refusal = smtp::JudgeRefusal(phase, *answer, {});
  answer->enhanced.class_digit = refusal.outcome == smtp::OutcomeClass::kPermanent ? 5 : 4;
  return refusal;
}

}  // namespace

ReplyContext ReplyContextOf(const PolicySnapshot& policy, const std::string& destination,
                            const std::string& sender) {
  const RouteSettings& route = policy.RouteFor(destination, sender);
  return {policy.settings().reply_rules,
          route.kind != NextHopKind::kMx || policy.Hosted(destination) != nullptr, route.lmtp};
}

void ApplyReplyRules(const ReplyContext& context, const std::string& host,
                     smtp::SessionFailure* failure) {
  const smtp::ReplyFacts origin{.host = host, .configured = context.configured};
  if (const auto refusal = Reclassify(context.rules, origin, failure->phase, &failure->answer)) {
    failure->outcome = refusal->outcome;
    failure->about = refusal->about;
  }
}

void AttributeQuotedSender(const std::string& sender, const std::string& recipient,
                           smtp::Answer* answer) {
  if (answer->meaning.cause != smtp::ReplyCause::kNoSuchRecipient || answer->meaning.rule ||
      sender.empty())
    return;
  const std::string text = smtp::ToLowerAscii(answer->ToString());
  const auto quotes = [&text](const std::string& address) {
    return text.contains(smtp::ToLowerAscii(address));
  };
  if (quotes(sender) && !quotes(recipient))
    answer->meaning = {.cause = smtp::ReplyCause::kSender, .scope = smtp::ReplyScope::kSender};
}

absl::Duration ApplyReplyRules(const ReplyContext& context, smtp::TransactionResult* result) {
  const auto passed_rcpt = [](const auto& one) { return one.phase > smtp::Phase::kRcpt; };
  const auto accepted =
      std::count_if(result->recipients.begin(), result->recipients.end(), passed_rcpt);
  smtp::ReplyFacts origin{.host = result->remote.host, .configured = context.configured};
  absl::Duration longest;
  for (smtp::RecipientOutcome& one : result->recipients) {
    const bool refused = one.outcome == smtp::OutcomeClass::kTemporary ||
                         one.outcome == smtp::OutcomeClass::kPermanent;
    if (!refused) continue;
    const bool has_own_reply = context.lmtp && one.phase == smtp::Phase::kFinalDot;
    origin.shared = accepted > 1 && passed_rcpt(one) && !has_own_reply;
    if (const auto refusal = Reclassify(context.rules, origin, one.phase, &one.answer)) {
      one.outcome = refusal->outcome;
      one.about = refusal->about;
      one.elsewhere = refusal->elsewhere;
    }
    one.elsewhere |=
        !context.configured && one.answer.meaning.IsCertainly(smtp::ReplyCause::kRelaying);
    const absl::Duration wait = one.answer.meaning.wait;
    // X.2.X would make a DSN blame the recipient's mailbox for a quota of ours.
    if (one.about == smtp::About::kPace && one.answer.enhanced.subject == kMailboxStatus) {
      one.answer.enhanced = {4, 7, 0};
    }
    if (wait == absl::ZeroDuration()) continue;
    one.outcome = smtp::OutcomeClass::kTemporary;
    one.answer.MakeTemporary();
    // The provider's other hosts would say the same.
    one.elsewhere = false;
    longest = std::max(longest, wait);
  }
  return longest;
}

bool NeedsRareProbes(const PolicySnapshot& policy, const std::string& destination,
                     const std::string& sender) {
  return !ReplyContextOf(policy, destination, sender).configured &&
         LimitsOf(policy, destination).backoff.first >= absl::Minutes(1);
}

}  // namespace holdfast::node
