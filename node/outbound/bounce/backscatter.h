// node/outbound/bounce/backscatter.h
// Backscatter protection: a DSN for an untrusted client's mail to a hosted domain returns only the
// header, and is withheld on evidence of forgery or spam:
//
//  - The sender's SPF result on arrival was "fail" or "softfail". A missing record or a DNS error
//    is no evidence.
//  - The reply calls the mail spam.
//  - The reply denies a recipient that was never known, and the sender did not pass SPF. Spammers
//    guess such addresses, but a sender who passed has mistyped one.
//
// This holds for failure, delay and success DSNs, unless the domain's profile has `dsn: ALWAYS`.
// The profile is looked up when the DSN is due.
// Threads: pure functions.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <functional>
#include <vector>

#include "node/outbound/bounce/notice_writer.h"
#include "node/replication/control/hosted_domains.h"
#include "node/replication/control/policy.h"
#include "proto/command.pb.h"
#include "proto/queue_rows.pb.h"
#include "smtp/protocol/reply_meaning.h"

namespace holdfast::node {

enum class DsnRestriction { kNone, kHeaderOnly, kWithheld };

// Whether a recipient is listed, is the target of an alias, or was verified with the primary.
// Without such a function, all recipients of hosted domains are known.
using KnownRecipientLookup = std::function<bool(const HostedDomain&, const command::Recipient&)>;

// What a next hop's reply shows about the mail for `recipient`.
JunkEvidence JunkEvidenceOf(const smtp::ReplyMeaning& reply, const command::Recipient& recipient,
                            const PolicySnapshot& policy, const KnownRecipientLookup& is_known);
// The same for the last reply that a waiting recipient of the envelope has got, if any.
JunkEvidence JunkEvidenceOf(const command::Envelope& envelope, const queue::rows::RecipientRow& row,
                            const PolicySnapshot& policy, const KnownRecipientLookup& is_known);

// For a DSN to the sender about the envelope's recipient with this index.
DsnRestriction DsnRestrictionFor(const command::Envelope& envelope, uint32_t recipient,
                                 const PolicySnapshot& policy,
                                 JunkEvidence evidence = JunkEvidence::kNone);

// Records in the command which of `facts` would have caused a DSN that is withheld, and has such
// mail kept if it failed. `facts` are those given to NoticeWriter::Make().
void MarkWithheldDsns(const command::Envelope& envelope, const std::vector<NoticeFact>& facts,
                      const PolicySnapshot& policy, command::AttemptOutcome* outcome);
void MarkWithheldDsns(const command::Envelope& envelope, const std::vector<NoticeFact>& facts,
                      const PolicySnapshot& policy, command::Bounce* bounce);

}  // namespace holdfast::node
