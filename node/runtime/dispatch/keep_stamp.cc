#include "node/runtime/dispatch/keep_stamp.h"

#include <string>
#include <utility>

#include "smtp/protocol/reply_meaning.h"

namespace holdfast::node {
namespace {

uint32_t DeadLetterSecondsOf(const command::Envelope& envelope, uint32_t recipient,
                             const PolicySnapshot& policy) {
  return std::max(policy.settings().dead_letters.failed_seconds(),
                  KeepSecondsOf(envelope, recipient, policy));
}

}  // namespace

void StampDeadLetters(const command::Envelope& envelope, const AttemptReport& report,
                      const PolicySnapshot& policy, const KnownRecipientLookup& is_known,
                      command::AttemptOutcome* outcome) {
  if (envelope.has_variables()) return;  // A mailing keeps no copies.
  for (size_t i = 0; std::cmp_less(i, outcome->recipients_size()); ++i) {
    command::RecipientOutcome& one = *outcome->mutable_recipients(static_cast<int>(i));
    const bool bounced = one.result() == command::RESULT_BOUNCED;
    if (!bounced && one.result() != command::RESULT_EXPIRED) continue;
    one.set_keep_seconds(DeadLetterSecondsOf(envelope, one.recipient(), policy));
    const bool answered = i < report.outcomes.size() && report.outcomes[i].answer.from_remote;
    const smtp::ReplyMeaning meaning =
        answered ? report.outcomes[i].answer.meaning
                 : smtp::ClassifyReply(smtp::RecordedReply(0, one.enhanced(), one.text()));
    command::FailureCause& cause = *one.mutable_failure();
    cause.set_name(std::string(smtp::ToString(meaning.cause)));
    const command::Recipient& recipient = envelope.recipients(static_cast<int>(one.recipient()));
    const bool is_incoming = envelope.standing() == command::STANDING_STRANGER ||
                             policy.Hosted(recipient.destination()) != nullptr;
    if (!bounced || !answered || !is_incoming) continue;
    const JunkEvidence evidence = JunkEvidenceOf(meaning, recipient, policy, is_known);
    // Content that is refused from a forged sender is spam, whatever the words. 5.6.x is about its
    // format (RFC 3463 3.7).
    const bool is_forged_content = one.dsn_withheld() &&
                                   meaning.IsCertainly(smtp::ReplyCause::kContent) &&
                                   !one.enhanced().starts_with("5.6.");
    cause.set_spam(evidence == JunkEvidence::kSpam || is_forged_content);
    cause.set_never_known(evidence == JunkEvidence::kNeverKnown);
  }
}

void StampDeadLetters(const command::Envelope& envelope, const PolicySnapshot& policy,
                      command::Bounce* bounce) {
  bounce->clear_keep_seconds();
  for (const uint32_t recipient : bounce->recipients()) {
    bounce->add_keep_seconds(DeadLetterSecondsOf(envelope, recipient, policy));
  }
}

}  // namespace holdfast::node
