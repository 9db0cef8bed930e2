#include "node/outbound/bounce/backscatter.h"

#include <algorithm>
#include <set>

#include "node/replication/control/domain_patterns.h"
#include "queue/state/forwarded_rows.h"

namespace holdfast::node {
namespace {

// The withheld DSNs, by recipient.
std::set<uint32_t> WithheldDsns(const command::Envelope& envelope,
                                const std::vector<NoticeFact>& facts,
                                const PolicySnapshot& policy) {
  std::set<uint32_t> withheld;
  for (const NoticeFact& fact : facts) {
    if (DsnRestrictionFor(envelope, fact.recipient, policy, fact.evidence) !=
        DsnRestriction::kWithheld) {
      continue;
    }
    queue::NoticeSubject subject;
    subject.notify = envelope.recipients(static_cast<int>(fact.recipient)).notify();
    subject.cause = fact.cause;
    if (queue::SenderWantsNotice(subject)) withheld.insert(fact.recipient);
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
  const std::set<uint32_t> withheld = WithheldDsns(envelope, facts, policy);
  for (command::RecipientOutcome& one : *outcome->mutable_recipients()) {
    if (withheld.contains(one.recipient())) one.set_dsn_withheld(true);
  }
}

void MarkWithheldDsns(const command::Envelope& envelope, const std::vector<NoticeFact>& facts,
                      const PolicySnapshot& policy, command::Bounce* bounce) {
  const std::set<uint32_t> withheld = WithheldDsns(envelope, facts, policy);
  if (withheld.empty()) return;
  for (const uint32_t recipient : bounce->recipients())
    bounce->add_dsn_withheld(withheld.contains(recipient));
}

}  // namespace holdfast::node
