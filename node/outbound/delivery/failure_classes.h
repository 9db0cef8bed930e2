// node/outbound/delivery/failure_classes.h
// All questions about a failed recipient that need only the failure and the kind of route.
// tests/outcomes/classes.txt has their answers side by side, for every cause and stage. Correct a
// wrong outcome here or in an outcome rule, and not with a further classifier.
//
// `configured` means that a route or a hosted domain names the host.
// Threads: pure functions.
#pragma once

#include <optional>

#include "node/config/settings.h"
#include "node/outbound/pools/source_allowance.h"
#include "smtp/client/transaction.h"

namespace holdfast::node {

// Which host's reply counts, and which mail backs off.

bool RefusesAddress(const smtp::RecipientOutcome& outcome);
// A later host may accept the mail, but a later one that is down is no reason to wait.
bool DeniesRelaying(const smtp::RecipientOutcome& outcome);
// Not greylisting, a rate limit, or the state of a mailbox: that host works, and is worth the wait.
bool IsFailureOfHost(const smtp::RecipientOutcome& outcome);
// The failure is specific to the destination (its DNS, the TLS that its route requires, or a reply
// to its recipients), and says nothing about other destinations at the same host.
bool IsSpecificToDestination(const smtp::RecipientOutcome& one);

// What probes from other nodes can examine.

// Where a probe or an attempt ended.
struct PathResult {
  // kMail: the session was ready for mail. kRcpt: MAIL or RCPT was refused. kData: neither was.
  smtp::Phase phase = smtp::Phase::kConnect;
  bool permanent = false;
  bool refused = false;  // By a reply of the host.
  // With kMail: what the host offered to a probe, or what an attempt needed and was not offered.
  uint64_t bytes = 0;
  bool eight_bit = false;
  bool smtputf8 = false;
};

// Before RCPT, unrecognized words may be about anything. Afterwards they are about the mailbox.
bool RefusesAnyMail(const smtp::RecipientOutcome& one);
// A failure that may be this node's, and that a probe can reproduce: any before AUTH, a missing
// extension, and with `by_mx` a reply to MAIL or RCPT that is not about the mailbox, the sender or
// the message. Replies about our rate or reputation are left out, because other rules decide
// whether such mail moves.
std::optional<PathResult> PathFailureOf(const smtp::RecipientOutcome& one, uint64_t content_bytes,
                                        bool by_mx = false);

// What is evidence for a pause.

// A 5xx to MAIL or RCPT whose words name no cause. Only a comparison with other attempts shows
// whether it is about the mailbox, the sender, the host or our address.
bool IsUnrecognized(const smtp::RecipientOutcome& one);
bool IsAboutSender(smtp::ReplyCause cause);
bool IsAboutAddress(const smtp::RecipientOutcome& one);
// Our address, the sender's domain, unencrypted mail or relaying is refused.
bool SuggestsWiderFault(const smtp::RecipientOutcome& refusal, bool configured);
// It certainly means an unknown recipient or an oversized message, and needs no further evidence.
bool IsConclusive(const smtp::RecipientOutcome& one);
// For a reply of a configured next hop. `passed_spf`: the sender passed SPF on arrival.
bool IsConfigurationFault(const smtp::ReplyMeaning& meaning, bool passed_spf);

// Whether the mail takes another source address, or the route's fallback.

SourceVerdict SourceVerdictOf(const smtp::RecipientOutcome& one);
// Sending such mail from another node would only spread the damage to its reputation.
bool IsAboutWhatWeSend(const smtp::RecipientOutcome& one);
// Whether one such failure shows that the route's next hop takes no mail from us now.
bool IsHopFailure(const smtp::RecipientOutcome& failure, const RouteSettings& route);

// What the primary of a hosted domain is believed at once.

// Whether a primary that has all its mailboxes refuses or defers mail for this cause too.
bool IsOrdinaryRefusal(smtp::ReplyCause cause);
// Whether a primary that has lost its mailboxes or its configuration could explain the refusal.
bool NeedsGuard(const smtp::RecipientOutcome& refused);

}  // namespace holdfast::node
