#include "node/backup_mx/hosted/hosted_tables.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <memory>

#include "base/awaited.h"
#include "base/text.h"
#include "proto/hosted.pb.h"
#include "smtp/protocol/address.h"
#include "smtp/protocol/address_extension.h"

namespace holdfast::node {
namespace {

void PublishHostedDomains(const TableUpdate& update, PolicyHolder& holder) {
  const std::shared_ptr<const PolicySnapshot> policy = holder.Current();
  const HostedDomains& before = *policy->hosted_domains();
  std::vector<HostedDomains::Change> changes;
  if (update.reset || !update.cleared_lists.empty()) {
    for (const HostedDomain* domain : before.Sorted()) {
      changes.emplace_back(domain->name, std::nullopt);
    }
  }
  for (const TableUpdate::Row& row : update.rows) {
    HostedDomains::Change& change = changes.emplace_back(row.key, std::nullopt);
    if (row.value) change.second = DecodeHostedSettings(*row.value);
  }
  if (changes.empty()) return;
  holder.Publish(std::make_shared<const PolicySnapshot>(policy->version(), policy->settings(),
                                                        policy->pauses(),
                                                        before.With(changes, policy->settings())));
}

}  // namespace

std::string ListKey(std::string_view local_part) {
  return smtp::ToLowerAscii(smtp::UnquoteLocalPart(local_part));
}

std::string LocalPartOfKey(std::string_view key) {
  if (key.find_first_of(" \"(),:;<>@[\\]") == std::string_view::npos) return std::string(key);
  std::string quoted = "\"";
  for (const char c : key) {
    if (c == '"' || c == '\\') quoted += '\\';
    quoted += c;
  }
  quoted += '"';
  return quoted;
}

std::string EncodeHostedSettings(const HostedSettings& settings) {
  admin::HostedDomain row;
  row.set_primary(settings.primary);
  row.set_profile(settings.profile_name);
  row.set_contact(settings.contact);
  return row.SerializeAsString();
}

HostedSettings DecodeHostedSettings(const std::string& value) {
  admin::HostedDomain row;
  // A restored row comes from a file. Without a primary, the domain's mail waits until an operator
  // replaces the row; a CHECK would stop every node, at every start.
  if (!row.ParseFromString(value)) return {"", std::string(kDefaultProfile), ""};
  return {row.primary(), row.profile(), row.contact()};
}

std::vector<std::string> AliasTargets(std::string_view value) {
  std::vector<std::string> targets;
  for (size_t begin = 0; begin < value.size();) {
    const size_t end = std::min(value.find('\n', begin), value.size());
    targets.emplace_back(value.substr(begin, end - begin));
    begin = end + 1;
  }
  return targets;
}

std::string ListLine(std::string_view domain, std::string_view key, std::string_view value) {
  std::string line = format("{}@{}", key == kCatchAllKey ? "" : LocalPartOfKey(key), domain);
  if (value.empty()) return line;
  return format("{} {}", line, fmt::join(AliasTargets(value), ", "));
}

ListLookup StoredLists(const TableReader& reader) {
  return [&reader](std::string_view table, std::string_view domain,
                   std::string_view key) -> absl::StatusOr<ListEntry> {
    HOLDFAST_ASSIGN_OR_RETURN(TableLookup found, reader.Find(table, domain, key));
    ListEntry entry;
    entry.has_list = found.list.has_value();
    if (found.row) entry.value = std::move(found.row->value);
    return entry;
  };
}

absl::StatusOr<bool> IsListedRecipient(const TableReader& reader, std::string_view domain,
                                       std::string_view local_part, std::string_view delimiter) {
  const std::string key = ListKey(local_part);
  HOLDFAST_ASSIGN_OR_RETURN(TableLookup found, reader.Find(kRecipientsTable, domain, key));
  const std::string_view base = smtp::WithoutExtension(key, delimiter);
  if (found.list && !found.row && base != key) {
    HOLDFAST_ASSIGN_OR_RETURN(found, reader.Find(kRecipientsTable, domain, base));
  }
  return found.row.has_value();
}

bool IsVerified(const TableReader& reader, const HostedDomain& domain, std::string_view name) {
  if (IsVerified(domain, name, /*has_list=*/true)) return true;
  if (!IsVerified(domain, name, /*has_list=*/false)) return false;
  const auto list = reader.FindList(kRecipientsTable, name);
  return !list.ok() || !list->has_value();
}

std::string ListDomainOf(const HostedDomain& domain, std::string_view address) {
  if (!domain.profile->include_subdomains) return domain.name;
  const std::string name = smtp::DomainKey(address.substr(address.rfind('@') + 1)).value_or("");
  return name.ends_with("." + domain.name) ? name : domain.name;
}

bool IsRoleAddress(std::string_view address) {
  const std::string local = smtp::ToLowerAscii(address.substr(0, address.rfind('@')));
  return local == "postmaster" || local == "abuse" || local == "root" || local == "mailer-daemon";
}

std::vector<std::string> KnownLocalParts(const TableReader& reader, const PolicySnapshot& policy,
                                         const std::string& domain, size_t count) {
  constexpr size_t kRowsMax = 200;
  std::vector<std::string> found;
  // The second table is that of node/backup_mx/verify.
  for (const std::string_view table : {kRecipientsTable, std::string_view("verified")}) {
    const absl::StatusOr<TablePage> page = reader.Scan(table, domain, {.rows_max = kRowsMax});
    if (!page.ok()) continue;
    for (const TableRow& row : page->rows) {
      if (IsRoleAddress(row.key) || !smtp::IsAscii(row.key)) continue;
      const std::string local_part = LocalPartOfKey(row.key);
      if (policy.PrimaryFor(local_part, domain) == policy.Hosted(domain))
        found.push_back(local_part);
    }
  }
  if (found.size() <= count) return found;
  // Spread out, so that a few stale entries do not speak for the whole list.
  std::vector<std::string> chosen;
  for (size_t i = 0; i < count; ++i)
    chosen.push_back(found[(2 * i + 1) * found.size() / (2 * count)]);
  return chosen;
}

TableWatch CacheHostedDomains(TableStore& tables, PolicyHolder& policy) {
  return tables.Watch(kHostedDomainsTable, [&policy](const TableUpdate& update) {
    PublishHostedDomains(update, policy);
  });
}

absl::Status WaitForCurrentTables(TableStore& tables) {
  const Awaited<absl::Status> current;
  tables.ReadCurrent(current.Callback());
  return current.Wait();
}

}  // namespace holdfast::node
