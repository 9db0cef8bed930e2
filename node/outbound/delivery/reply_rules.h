// node/outbound/delivery/reply_rules.h
// The SMTP client classifies a refusal without knowing the policy or the route. These functions
// complete Answer::meaning with both, before anything else reads it. A rule may set another cause,
// or defer mail that RFC 5321 would bounce, as for a provider's daily quota.
// Threads: pure functions.
#pragma once

#include <absl/time/time.h>

#include <string>

#include "node/replication/control/policy.h"
#include "smtp/client/client_core.h"
#include "smtp/client/transaction.h"

namespace holdfast::node {

struct ReplyContext {
  smtp::ReplyRules rules = {};
  bool configured = false;  // See smtp::ReplyFacts.
  bool lmtp = false;
};

// The result refers to `policy`.
ReplyContext ReplyContextOf(const PolicySnapshot& policy, const std::string& destination,
                            const std::string& sender);

// For all refusals of a transaction. Returns the longest wait of a rule, or zero. A denial of
// relaying by an MX host leaves its recipient to the next host.
absl::Duration ApplyReplyRules(const ReplyContext& context, smtp::TransactionResult* result);
// Sendmail can report an unknown sender in its reply to RCPT. So "unknown user" is about the sender
// if the reply quotes that address and not the recipient's.
void AttributeQuotedSender(const std::string& sender, const std::string& recipient,
                           smtp::Answer* answer);
// For a refusal before MAIL. The host's backoff applies, and not a rule's wait.
void ApplyReplyRules(const ReplyContext& context, const std::string& host,
                     smtp::SessionFailure* failure);

// Whether probes and trials become rare while this mail is deferred. That protects our reputation
// at MX hosts, unless the operator has asked for retries within a minute.
bool NeedsRareProbes(const PolicySnapshot& policy, const std::string& destination,
                     const std::string& sender);

}  // namespace holdfast::node
