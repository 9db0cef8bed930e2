// node/backup_mx/forwarding/late_aliases.h
// RCPT expands the alias that the client names. A rule, postmaster_address or a milter can then add
// another. WithLateAliases() applies ExpandAlias() to these before the message is queued.
// Threads: pure functions; only `lookup` reads.
#pragma once

#include "base/status.h"
#include "node/backup_mx/hosted/hosted_tables.h"
#include "node/replication/control/policy.h"
#include "smtp/server/envelope.h"

namespace holdfast::node {

// False: WithLateAliases() would change nothing. `received` is the envelope before the milters.
bool MayHaveLateAliases(const smtp::Envelope& received, const smtp::Envelope& filtered,
                        const PolicySnapshot& policy);

// Also marks as forwarded the outside recipients that a milter has added to forwarded mail.
// Errors: those of ExpandAlias().
absl::StatusOr<smtp::Envelope> WithLateAliases(const smtp::Envelope& received,
                                               smtp::Envelope filtered,
                                               const PolicySnapshot& policy,
                                               const ListLookup& lookup);

}  // namespace holdfast::node
