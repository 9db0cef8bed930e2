#include "node/outbound/bounce/backscatter.h"

#include <algorithm>
#include <map>

#include "node/replication/control/domain_patterns.h"
#include "queue/state/forwarded_rows.h"

namespace holdfast::node {
namespace {

// The withheld DSNs, by recipient, with the seconds for which the message is kept.
std::map<uint32_t, uint32_t> WithheldDsns(const command::Envelope& envelope,
                                          const std::vector<NoticeFact>& facts,
                                          const PolicySnapshot& policy) {
  std::map<uint32_t, uint32_t> withheld;
  for (const NoticeFact& fact : facts) {
    if (DsnRestrictionFor(envelope, fact.recipient, policy, fact.evidence) !=
        DsnRestriction::kWithheld) {
      continue;
    }
    queue::NoticeSubject subject;
    subject.notify = envelope.recipients(static_cast<int>(fact.recipient)).notify();
    subject.cause = fact.cause;
    if (!queue::SenderWantsNotice(subject)) continue;
    const bool failed = fact.cause == queue::NoticeCause::kFailed;
    withheld[fact.recipient] =
        failed ? static_cast<uint32_t>(absl::ToInt64Seconds(kKeepUnreportedFor)) : 0;
  }
  return withheld;
}

bool WasNeverKnown(const command::Recipient& recipient, const PolicySnapshot& policy,
                   const KnownRecipientLookup& is_known) {
  if (const HostedDomain* const hosted = policy.Hosted(recipient.destination())) {
    return is_known && !is_known(*hosted, recipient);
  }
  const auto* const relayed =
      FindByDomain(policy.settings().relay_domains, recipient.destination());
  return relayed != nullptr && !relayed->recipients;
}

}  // namespace

JunkEvidence JunkEvidenceOf(const smtp::ReplyMeaning& reply, const command::Recipient& recipient,
                            const PolicySnapshot& policy, const KnownRecipientLookup& is_known) {
  if (reply.calls_spam) return JunkEvidence::kSpam;
  const bool is_guessed = reply.IsCertainly(smtp::ReplyCause::kNoSuchRecipient) &&
                          WasNeverKnown(recipient, policy, is_known);
  return is_guessed ? JunkEvidence::kNeverKnown : JunkEvidence::kNone;
}

JunkEvidence JunkEvidenceOf(const command::Envelope& envelope, const queue::rows::RecipientRow& row,
                            const PolicySnapshot& policy, const KnownRecipientLookup& is_known) {
  if (envelope.standing() != command::STANDING_STRANGER || row.code() == 0) {
    return JunkEvidence::kNone;
  }
  const smtp::ReplyMeaning reply = smtp::ClassifyReply(
      smtp::RecordedReply(row.code(), row.enhanced(), row.text()), policy.settings().reply_rules);
  return JunkEvidenceOf(reply, envelope.recipients(static_cast<int>(row.recipient())), policy,
                        is_known);
}

DsnRestriction DsnRestrictionFor(const command::Envelope& envelope, uint32_t recipient,
                                 const PolicySnapshot& policy, JunkEvidence evidence) {
  if (envelope.standing() != command::STANDING_STRANGER || envelope.sender().empty()) {
    return DsnRestriction::kNone;
  }
  const command::Recipient& to = envelope.recipients(static_cast<int>(recipient));
  const std::string alias_domain = queue::ForwardingDomainOf(to);
  const std::string_view destination =
      alias_domain.empty() ? DomainOfDestination(to.destination()) : alias_domain;
  const HostedDomain* const hosted = policy.Accepting(destination);
  // Mail that arrived for a hosted domain stays protected when the domain is removed.
  const bool is_protected =
      hosted != nullptr ? hosted->profile->dsn == ProfileDsn::kAuthenticated
                        : !envelope.sender_spf().empty() &&
                              FindByDomain(policy.settings().relay_domains, destination) == nullptr;
  if (!is_protected) return DsnRestriction::kNone;
  const std::string& spf = envelope.sender_spf();
  const bool is_withheld = spf == "fail" || spf == "softfail" || evidence == JunkEvidence::kSpam ||
                           (evidence == JunkEvidence::kNeverKnown && spf != "pass");
  return is_withheld ? DsnRestriction::kWithheld : DsnRestriction::kHeaderOnly;
}

void MarkWithheldDsns(const command::Envelope& envelope, const std::vector<NoticeFact>& facts,
                      const PolicySnapshot& policy, command::AttemptOutcome* outcome) {
  const std::map<uint32_t, uint32_t> withheld = WithheldDsns(envelope, facts, policy);
  for (command::RecipientOutcome& one : *outcome->mutable_recipients()) {
    const auto found = withheld.find(one.recipient());
    if (found == withheld.end()) continue;
    one.set_dsn_withheld(true);
    one.set_keep_seconds(std::max(one.keep_seconds(), found->second));
  }
}

void MarkWithheldDsns(const command::Envelope& envelope, const std::vector<NoticeFact>& facts,
                      const PolicySnapshot& policy, command::Bounce* bounce) {
  const std::map<uint32_t, uint32_t> withheld = WithheldDsns(envelope, facts, policy);
  if (withheld.empty()) return;
  bounce->mutable_keep_seconds()->Resize(bounce->recipients_size(), 0);
  bounce->mutable_dsn_withheld()->Resize(bounce->recipients_size(), false);
  for (int i = 0; i < bounce->recipients_size(); ++i) {
    const auto found = withheld.find(bounce->recipients(i));
    if (found == withheld.end()) continue;
    bounce->set_dsn_withheld(i, true);
    bounce->set_keep_seconds(i, std::max(bounce->keep_seconds(i), found->second));
  }
}

}  // namespace holdfast::node
