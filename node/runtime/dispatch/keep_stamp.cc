#include "node/runtime/dispatch/keep_stamp.h"

#include <string>
#include <utility>

#include "node/replication/control/domain_patterns.h"
#include "smtp/protocol/reply_meaning.h"

namespace holdfast::node {
namespace {

uint32_t DeadLetterSecondsOf(const command::Envelope& envelope, uint32_t recipient,
                             const PolicySnapshot& policy) {
  return std::max(policy.settings().dead_letters.failed_seconds(),
                  KeepSecondsOf(envelope, recipient, policy));
}

bool WasNeverKnown(const command::Recipient& recipient, const PolicySnapshot& policy,
                   const KnownRecipientLookup& is_known) {
  if (const HostedDomain* const hosted = policy.Hosted(recipient.destination())) {
    return is_known && !is_known(*hosted, recipient.address());
  }
  const auto* const relayed =
      FindByDomain(policy.settings().relay_domains, recipient.destination());
  return relayed != nullptr && !relayed->recipients;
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
    // 5.6.x is about the format of the content (RFC 3463 3.7).
    cause.set_spam(meaning.IsCertainly(smtp::ReplyCause::kContent) &&
                   !one.enhanced().starts_with("5.6."));
    cause.set_never_known(meaning.IsCertainly(smtp::ReplyCause::kNoSuchRecipient) &&
                          WasNeverKnown(recipient, policy, is_known));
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
