#include "node/backup_mx/directory/directory_content.h"

#include <algorithm>
#include <optional>
#include <span>
#include <utility>

#include "base/ascii.h"
#include "base/text.h"
#include "base/utf8.h"
#include "node/backup_mx/hosted/recipient_resolver.h"
#include "node/config/sender_key.h"
#include "node/lists/recipient_list.h"
#include "node/objects/credentials.h"
#include "smtp/protocol/address.h"
#include "smtp/protocol/address_extension.h"

namespace holdfast::node {
namespace {

constexpr size_t kDirectoryDnBytesMax = 1024;
constexpr size_t kDirectoryIdBytesMax = 64;
constexpr std::string_view kEntryIdAttributes[] = {"entryuuid", "objectguid", "nsuniqueid"};

std::string_view WithoutOptions(std::string_view attribute) {
  return attribute.substr(0, attribute.find(';'));
}

std::span<const std::string> ValuesOf(const LdapEntry& entry, std::string_view attribute) {
  const auto found = entry.attributes.find(WithoutOptions(attribute));
  if (found == entry.attributes.end()) return {};
  return found->second;
}

std::vector<std::string_view> AddressAttributesOf(const DirectorySearch& search) {
  if (!search.attributes.empty()) return {search.attributes.begin(), search.attributes.end()};
  return {lists::AddressAttributes().begin(), lists::AddressAttributes().end()};
}

// What ListLoad refuses as the key of a row.
bool IsUnusableAddress(const lists::ListAddress& address) {
  return lists::WildcardProblem(address) || address.local_part == "@" ||
         lists::ReadListAddress(address.Text()).value_or(lists::ListAddress()).local_part !=
             address.local_part;
}

}  // namespace

void DirectoryNotes::Add(std::string_view reason, std::string_view example) {
  constexpr uint64_t kExamplesMax = 5;
  auto& [count, examples] = reasons_[std::string(reason)];
  if (++count > kExamplesMax) return;
  examples.push_back(MendUtf8(example.substr(0, 300)));
  std::ranges::replace_if(examples.back(), IsAsciiControl, '?');
}

std::vector<std::string> DirectoryNotes::Sentences() const {
  std::vector<std::string> all;
  for (const auto& [reason, found] : reasons_) {
    const auto& [count, examples] = found;
    for (const std::string& example : examples) all.push_back(format("{}: {}", reason, example));
    if (count > examples.size()) all.back() += format(", and {} more", count - examples.size());
  }
  return all;
}

std::vector<std::string> DirectoryContent::AttributesOf(DirectoryPart part,
                                                        const DirectorySearch& search) {
  std::set<std::string> names;
  for (const std::string_view name : AddressAttributesOf(search)) names.emplace(name);
  if (part != DirectoryPart::kRecipients) names.insert(search.other_attribute);
  if (part == DirectoryPart::kUsers) {
    for (const std::string_view name : kEntryIdAttributes) names.emplace(name);
  }
  return {names.begin(), names.end()};
}

std::vector<lists::ListAddress> DirectoryContent::AddressesOf(const DirectorySearch& search,
                                                              const LdapEntry& entry,
                                                              std::string_view except) {
  std::vector<lists::ListAddress> found;
  const auto add = [&](std::string_view value, std::string_view domain) {
    std::optional<lists::ListAddress> address = lists::ReadListAddress(value, domain);
    const bool is_wanted =
        !address || search.domains.empty() || search.domains.contains(address->domain);
    if (!is_wanted) return;
    if (address && !IsUnusableAddress(*address)) return found.push_back(*std::move(address));
    notes.Add("not a valid address, so skipped",
              format("{} of {}", lists::ListExcerpt(value), entry.dn));
  };
  for (const std::string_view attribute : AddressAttributesOf(search)) {
    if (WithoutOptions(attribute) == WithoutOptions(except)) continue;
    for (const std::string& written : ValuesOf(entry, attribute)) {
      const std::string_view value = Trimmed(written);
      if (value.empty() || lists::IsOtherAddressType(WithoutOptions(attribute), value)) continue;
      if (search.domains.empty() || value.contains('@')) {
        add(value, "");
        continue;
      }
      for (const std::string& domain : search.domains) {
        if (addresses_ + found.size() <= kDirectoryAddressesMax) add(value, domain);
      }
    }
  }
  addresses_ += found.size();
  return found;
}

// Entries with the same address add up, as in a lookup of Postfix.
void DirectoryContent::AddAlias(const DirectorySearch& search, const LdapEntry& entry) {
  for (const lists::ListAddress& alias : AddressesOf(search, entry, search.other_attribute)) {
    if (ValuesOf(entry, search.other_attribute).empty())
      notes.Add("no alias target, so skipped", entry.dn);
    for (const std::string& written : ValuesOf(entry, search.other_attribute)) {
      if (++addresses_ > kDirectoryAddressesMax) return;
      const std::string_view value = Trimmed(written);
      const std::optional<lists::ListAddress> target = lists::ReadListAddress(value, alias.domain);
      // A value without "@" that has "=" is the DN of a group's member.
      const bool is_dn = !value.contains('@') && value.contains('=');
      if (!target || target->local_part.empty() || IsUnusableAddress(*target) || is_dn ||
          !smtp::IsAscii(target->local_part) || target->local_part.starts_with('|') ||
          target->local_part.starts_with('/')) {
        notes.Add("not a valid alias target, so skipped",
                  format("{} of {}", lists::ListExcerpt(value), entry.dn));
        continue;
      }
      // One target too many is enough for the alias to be reported.
      std::set<std::string>& targets = aliases[alias.domain][alias.local_part];
      if (targets.size() <= kAliasTargetsMax) targets.insert(target->Text());
    }
  }
}

void DirectoryContent::AddUser(const DirectorySearch& search, const LdapEntry& entry) {
  // Of several names one is used, so that one person has one quota.
  std::string name;
  for (const std::string& written : ValuesOf(entry, search.other_attribute)) {
    const std::string one = UserName(written);
    if (!one.empty() && (name.empty() || one < name)) name = one;
  }
  if (name.empty() || entry.dn.empty() || entry.dn.size() > kDirectoryDnBytesMax ||
      !IsUtf8(entry.dn))
    return notes.Add("no valid user name, so no login", entry.dn);
  if (ambiguous_names_.contains(name) || (users.contains(name) && users[name].dn != entry.dn)) {
    users.erase(name);
    if (ambiguous_names_.insert(name).second)
      notes.Add("several entries have the name, so no login", name);
    return;
  }
  std::set<std::string> senders;
  for (const lists::ListAddress& address : AddressesOf(search, entry)) {
    // "@domain" would let the user send as anybody.
    if (address.local_part.empty()) continue;
    if (const std::optional<std::string> key = SenderKey(address.Text())) senders.insert(*key);
  }
  if (senders.empty()) return notes.Add("no address, so no login", entry.dn);
  DirectoryUser& user = users[name] = {entry.dn, "", {senders.begin(), senders.end()}};
  if (senders.size() > kDirectorySendersMax) {
    user.senders.resize(kDirectorySendersMax);
    notes.Add("only the first 1,000 addresses may be used as senders", name);
  }
  for (const std::string_view attribute : kEntryIdAttributes) {
    for (const std::string& id : ValuesOf(entry, attribute))
      user.id = id.substr(0, kDirectoryIdBytesMax);
  }
}

absl::Status DirectoryContent::Add(DirectoryPart part, const DirectorySearch& search,
                                   const LdapEntry& entry) {
  const uint64_t count = ++entries[part];
  if (part == DirectoryPart::kUsers && count > kDirectoryUsersMax) {
    return MakeStatus(absl::StatusCode::kFailedPrecondition,
                      "more than {} entries match the filter of `users`; narrow it",
                      kDirectoryUsersMax);
  }
  if (part == DirectoryPart::kUsers) AddUser(search, entry);
  if (part == DirectoryPart::kAliases) AddAlias(search, entry);
  if (part == DirectoryPart::kRecipients) {
    for (lists::ListAddress& one : AddressesOf(search, entry)) {
      if (one.local_part.empty()) {
        notes.Add("matches every address, so the domain has no list",
                  format("`@{}` of {}", one.domain, entry.dn));
      }
      recipients[one.domain].push_back(std::move(one.local_part));
    }
  }
  if (addresses_ <= kDirectoryAddressesMax) return absl::OkStatus();
  return MakeStatus(absl::StatusCode::kFailedPrecondition,
                    "the entries have more than {} addresses", kDirectoryAddressesMax);
}

void DirectoryContent::NoteUnknownTargets(const std::string& domain, std::string_view delimiters) {
  if (aliases.empty()) return;
  std::vector<std::string>& known = recipients[domain];
  std::ranges::sort(known);
  const auto own = aliases.find(domain);
  const auto has = [&](std::string_view name) {
    return std::ranges::binary_search(known, name, std::less<std::string_view>()) ||
           (own != aliases.end() && own->second.contains(std::string(name)));
  };
  if (has("")) return;
  for (const auto& [alias_domain, list] : aliases) {
    for (const auto& [name, targets] : list) {
      for (const std::string& written : targets) {
        const std::optional<lists::ListAddress> target = lists::ReadListAddress(written, "");
        if (!target || target->domain != domain || smtp::IsPostmaster(target->local_part) ||
            has(target->local_part) || has(smtp::WithoutExtension(target->local_part, delimiters)))
          continue;
        notes.Add("the alias target is not in the directory, so its mail may bounce",
                  format("{} of {}@{}", written, name, alias_domain));
      }
    }
  }
}

admin::RecipientList DirectoryContent::TakeList(bool of_aliases, const std::string& domain) {
  admin::RecipientList list;
  list.set_domain(domain);
  if (of_aliases) {
    for (const auto& [name, targets] : std::exchange(aliases[domain], {})) {
      admin::RecipientAlias& alias = *list.add_aliases();
      alias.set_local_part(lists::QuotedLocalPart(name));
      alias.mutable_targets()->Assign(targets.begin(), targets.end());
    }
    list.set_delete_list(list.aliases().empty());
    return list;
  }
  for (std::string& name : std::exchange(recipients[domain], {})) {
    if (name.empty()) {
      list.set_delete_list(true);
    } else {
      list.add_local_parts(lists::QuotedLocalPart(std::move(name)));
    }
  }
  return list;
}

}  // namespace holdfast::node
