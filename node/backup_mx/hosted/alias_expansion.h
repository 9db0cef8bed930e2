// node/backup_mx/hosted/alias_expansion.h
// No primary has to know the aliases of a hosted domain, so they are expanded before a recipient is
// queued. RCPT does that for the address that a client names (hosted_recipients.h). ExpandAlias()
// does it for all others: those of rules, milters, mailings, redeliveries and imports, and of the
// mail that the cluster writes itself.
// Threads: pure functions; only `lookup` reads.
#pragma once

#include <vector>

#include "base/status.h"
#include "node/backup_mx/hosted/recipient_resolver.h"
#include "proto/command.pb.h"

namespace holdfast::node {

// The result of ExpandAlias() for an address that is no alias.
Resolution UnaliasedAddress(const smtp::Path& address);

// Unless the result is `aliased`, its one target is `address`. Reads nothing for an address outside
// the hosted domains.
// Errors: kFailedPrecondition: the alias is invalid, and the text may name its targets.
//         kUnavailable: `lookup` has failed.
absl::StatusOr<Resolution> ExpandAlias(const smtp::Path& address, const PolicySnapshot& policy,
                                       const ListLookup& lookup);

// The stored recipients that take the place of `recipient`, for which ExpandAlias() gave `found`.
// The targets of an alias get its parameters, and its address as ORCPT unless it has one.
std::vector<command::Recipient> RecipientsOf(const command::Recipient& recipient,
                                             const Resolution& found, const PolicySnapshot& policy);

}  // namespace holdfast::node
