// node/backup_mx/hosted/hosted_tables.h
// How hosted domains and their lists are stored in the replicated tables.
//
//   table            list        key                      value
//   hosted_domains   ""          domain                   admin::HostedDomain without the domain
//   recipients       the domain  ListKey()                empty
//   aliases          the domain  ListKey(), or "@"        the targets, separated by newlines
//
// Threads: functions without state.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "node/replication/control/hosted_domains.h"
#include "node/replication/control/policy.h"
#include "node/replication/tables/table_store.h"

namespace holdfast::node {

inline constexpr std::string_view kHostedDomainsTable = "hosted_domains";
inline constexpr std::string_view kRecipientsTable = "recipients";
inline constexpr std::string_view kAliasesTable = "aliases";
inline constexpr std::string_view kCatchAllKey = "@";

// A valid local part, unquoted and in lower case.
std::string ListKey(std::string_view local_part);
// The reverse: quotes the key if the grammar of RFC 5321 requires it.
std::string LocalPartOfKey(std::string_view key);

std::string EncodeHostedSettings(const HostedSettings& settings);
// A row that cannot be decoded gives settings without a primary.
HostedSettings DecodeHostedSettings(const std::string& value);
std::vector<std::string> AliasTargets(std::string_view value);
// A row of either list as a line of a file: the address, and any targets.
std::string ListLine(std::string_view domain, std::string_view key, std::string_view value);

struct ListEntry {
  bool has_list = false;
  std::optional<std::string> value;  // nullopt: the key is not in the list.
};
using ListLookup = std::function<absl::StatusOr<ListEntry>(
    std::string_view table, std::string_view domain, std::string_view key)>;
// Reads this node's copy of the lists. `reader` outlives the result.
ListLookup StoredLists(const TableReader& reader);

// Whether the local part is in the domain's recipient list, with or without its extension.
// `delimiter` is the profile's recipient_delimiter.
absl::StatusOr<bool> IsListedRecipient(const TableReader& reader, std::string_view domain,
                                       std::string_view local_part, std::string_view delimiter);

// Whether unlisted addresses at `name`, which is `domain` or one of its subdomains, are verified.
// `has_list`: `name` has a recipient list.
inline bool IsVerified(const HostedDomain& domain, std::string_view name, bool has_list) {
  const RecipientVerification verify = domain.profile->verify;
  return verify == RecipientVerification::kAskPrimary || name != domain.name ||
         (verify == RecipientVerification::kListOrPrimary && !has_list);
}
// The same, if it is not known yet whether there is a list. One that cannot be read is absent.
bool IsVerified(const TableReader& reader, const HostedDomain& domain, std::string_view name);

// The name of the lists for an address of `domain`: that of its subdomain, if it is in one.
std::string ListDomainOf(const HostedDomain& domain, std::string_view address);

// Whether a freshly installed server accepts the address, or local part, without any mailbox.
bool IsRoleAddress(std::string_view address);
// Up to `count` ASCII local parts that the primary has confirmed or that are listed, for probes.
// Role addresses, addresses with a route of their own and rows that cannot be read are left out.
std::vector<std::string> KnownLocalParts(const TableReader& reader, const PolicySnapshot& policy,
                                         const std::string& domain, size_t count);

// Publishes a policy snapshot with the current hosted domains now, and after each change until the
// result is destroyed. Call it on the apply context, or before that starts.
[[nodiscard]] TableWatch CacheHostedDomains(TableStore& tables, PolicyHolder& policy);

// Blocks until this node has applied all earlier changes. Errors: as TableStore::ReadCurrent().
absl::Status WaitForCurrentTables(TableStore& tables);

}  // namespace holdfast::node
