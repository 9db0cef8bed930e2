// node/backup_mx/hosted/recipient_resolver.h
// Looks an address of a hosted domain up in the alias and recipient lists. The first match applies:
//
//   1. an alias for user+tag, then for user; the targets of the latter get the extension
//   2. the recipient user+tag, then user
//   3. the domain's catch-all, or its domain alias
//
// Targets are expanded recursively, as in a Postfix virtual map: an alias that lists itself is
// final there. Explicit targets need not be in a recipient list. The result of a domain alias must
// be, because the sender chose its local part.
//
// In a profile with `forward`, an explicit target may be outside the hosted domains. It gets no
// extension, so that a sender reaches only the addresses that the operator has named. A domain
// without a primary has only its aliases, and its postmaster is otherwise postmaster_address.
//
// Threads: a pure function; only `lookup` reads.
// Errors:  those of `lookup`. kFailedPrecondition: a loop, too many targets, or a target that is
//          outside without `forward`, or in a domain without a primary.
#pragma once

#include <cstddef>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "node/backup_mx/hosted/hosted_tables.h"
#include "node/replication/control/policy.h"
#include "smtp/protocol/address.h"

namespace holdfast::node {

inline constexpr size_t kAliasTargetsMax = 1000;

struct Resolution {
  // The addresses that receive the mail, without duplicates: the address itself unless `aliased`.
  std::vector<smtp::Path> targets;
  bool aliased = false;
  // There is one target, which is not postmaster and not in its domain's recipient list.
  bool unlisted = false;
  // With `unlisted`: that domain has a recipient list.
  bool has_list = false;
  // The domains of the outside targets. If there are any: the aliases, the address's own first.
  std::set<std::string> outside_domains;
  std::vector<std::string> aliases;
};

// `steps` may be null. Otherwise it gets one sentence for each of the first matches.
absl::StatusOr<Resolution> ResolveRecipient(const smtp::Path& address, const PolicySnapshot& policy,
                                            const ListLookup& lookup,
                                            std::vector<std::string>* steps = nullptr);

// Whether the address is in a LIST_ONLY domain whose recipient list lacks it. Ignores aliases.
absl::StatusOr<bool> IsRefusedByList(const smtp::Path& address, const PolicySnapshot& policy,
                                     const TableReader& reader);

}  // namespace holdfast::node
