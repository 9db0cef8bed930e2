#include "ops/cli/postfix/postfix_accounts.h"

#include <algorithm>
#include <map>
#include <set>

#include "base/ascii.h"
#include "base/shell_word.h"
#include "base/text.h"
#include "node/config/config_reader.h"

namespace holdfast::cli {
namespace {

constexpr std::string_view kNotices = "Postmaster and bounces.";

// Whether the policy accepts it as an address. Commands and files in aliases are not.
bool IsAddress(std::string_view text) {
  return text.contains('@') && !text.contains('/') &&
         node::ReadPolicy(format("postmaster_address: {}", PostfixQuoted(text))).ok();
}

// "postmaster: root", "root: ops@example.com": the first address that the names lead to.
const PostfixEntry* FollowAlias(const std::vector<PostfixEntry>& aliases, std::string name,
                                std::string* address) {
  std::map<std::string_view, const PostfixEntry*> by_name;  // The first of duplicates applies.
  for (const PostfixEntry& alias : aliases) by_name.emplace(alias.name, &alias);
  std::set<std::string> seen;
  while (seen.insert(name).second) {
    const auto found = by_name.find(name);
    if (found == by_name.end()) return nullptr;
    std::string next;
    for (const std::string& target : ReadPostfixTargets(found->second->value)) {
      if (IsAddress(target)) {
        *address = target;
        return found->second;
      }
      if (next.empty()) next = LowerAscii(target);
    }
    name = next;
  }
  return nullptr;
}

// The virtual alias of this machine's postmaster, followed to its end.
std::optional<PostfixEntry> VirtualPostmaster(const PostfixContext& context) {
  constexpr int kRoundsMax = 100;
  const std::string hostname = LowerAscii(context.settings.Value("myhostname"));
  const std::string origin = LowerAscii(PostfixOrigin(context).value_or(hostname));
  const PostfixLookup map(
      ReadPostfixTables(context.settings.Value("virtual_alias_maps"), context.read).entries);
  const PostfixEntry* entry = map.Find({"postmaster@" + hostname, "postmaster"}, {});
  if (entry == nullptr)
    entry = map.Find({"postmaster@" + LowerAscii(context.settings.Value("mydomain"))}, {});
  std::string address;
  for (int round = 0; entry != nullptr && round < kRoundsMax; ++round) {
    const std::vector<std::string> targets = ReadPostfixTargets(entry->value);
    if (targets.empty()) return std::nullopt;
    address = targets.front();
    if (!address.contains('@')) address += "@" + origin;
    std::vector<std::string> keys = {LowerAscii(address)};
    if (keys.front().ends_with("@" + origin)) keys.push_back(keys[0].substr(0, address.rfind('@')));
    entry = map.Find(keys, {});
  }
  const std::string domain = LowerAscii(address.substr(address.rfind('@') + 1));
  if (!IsAddress(address) || IsPostfixMachine(domain, hostname)) return std::nullopt;
  PostfixEntry found = context.settings.At("virtual_alias_maps");
  found.value = address;
  return found;
}

}  // namespace

std::vector<PostfixEntry> ReadPostfixAliasMaps(const PostfixContext& context) {
  std::vector<PostfixEntry> aliases;
  const std::string name = "alias_maps";
  const PostfixEntry at = context.settings.At(name);
  for (std::string table : SplitPostfixList(context.settings.Value(name))) {
    while (table.starts_with("proxy:")) table.erase(0, 6);
    const std::string path = table.substr(std::min(table.find('/'), table.size()));
    const std::optional<std::string> text = path.empty() ? std::nullopt : context.read(path);
    if (text) {
      const std::vector<PostfixEntry> more = ReadPostfixAliases(*text, path);
      if (more.size() < ReadPostfixTable(*text, path).size()) {
        context.notes.NotPossible(
            at, format("{}: only lines like `name: address` are imported", table));
      }
      aliases.insert(aliases.end(), more.begin(), more.end());
    } else if (table.starts_with("inline:")) {
      const PostfixTables more = ReadPostfixTables(table, context.read);
      aliases.insert(aliases.end(), more.entries.begin(), more.entries.end());
    } else if (at.line > 0) {
      context.notes.NotPossible(at, format("{}: its source can't be read", table));
    }
  }
  for (PostfixEntry& alias : aliases) alias.is_literal = true;
  return aliases;
}

std::optional<std::string> PostfixOrigin(const PostfixContext& context) {
  std::string origin = context.settings.Value("myorigin");
  if (!origin.starts_with('/')) return origin;
  const std::vector<std::string> words = SplitPostfixList(context.read(origin).value_or(""));
  return words.empty() ? std::nullopt : std::optional(words.front());
}

std::string WritePostfixPostmaster(const PostfixContext& context, const std::string& given) {
  const PostfixSettings& settings = context.settings;
  const std::vector<PostfixEntry> aliases = ReadPostfixAliasMaps(context);
  std::string address = given;
  PostfixEntry from{"--postmaster", "", "", 0};
  if (!address.empty() && !IsAddress(address)) {
    context.notes.NotPossible(from, format("`{}` is not a valid email address", address));
    address.clear();
  }
  if (address.empty()) {
    from = settings.At("2bounce_notice_recipient");
    const std::string reader = settings.Value("2bounce_notice_recipient");
    if (IsAddress(reader)) address = reader;
  }
  if (settings.IsGiven("2bounce_notice_recipient")) {
    context.notes.Taken(settings.At("2bounce_notice_recipient"));
  }
  if (const auto alias = address.empty() ? VirtualPostmaster(context) : std::nullopt) {
    address = alias->value;
    from = *alias;
  }
  if (address.empty()) {
    if (const PostfixEntry* const alias = FollowAlias(aliases, "postmaster", &address))
      from = *alias;
  }
  if (address.empty()) {
    // RFC 5321 4.5.1: each domain has one.
    const std::string domain = settings.Value("mydomain");
    address = format("postmaster@{}", domain);
    if (!IsAddress(address)) address = "postmaster@localhost";
    from = {"mydomain", "", "default", 0};
    context.notes.NotPossible({"postmaster", "", "", 0},
                              format("postmaster has no alias to an external address, so its mail "
                                     "goes to {}: set another address with --postmaster",
                                     address));
  }
  context.policy.Add(kNotices, format("postmaster_address: {}", PostfixQuoted(address)), from);
  return address;
}

void WritePostfixLocalAccounts(const PostfixContext& context, const PostfixClasses& classes) {
  const auto is_local = [&classes](const std::string& domain) {
    const PostfixClass* const of = classes.Find(domain).of;
    return of != nullptr && of->domains == "mydestination";
  };
  const std::string hostname = LowerAscii(context.settings.Value("myhostname"));
  if (!is_local(hostname)) {
    if (!is_local("localhost") && !is_local("localhost.localdomain")) return;
    context.notes.NotPossible(
        context.settings.At("mydestination"),
        format("accounts at {} also count as local, although Postfix relayed their mail",
               hostname));
  }
  context.policy.Add(kNotices, "root_to_postmaster: true",
                     {"also receives root's mail", "", "", 0});
}

std::vector<std::string> PostfixUserCommands(const PostfixContext& context) {
  const PostfixSettings& settings = context.settings;
  bool logs_in = settings.IsOn("smtpd_sasl_auth_enable");
  PostfixEntry at = settings.At("smtpd_sasl_auth_enable");
  for (const PostfixService& service : context.services) {
    for (const PostfixEntry& own : service.overrides) {
      if (own.name != "smtpd_sasl_auth_enable" || LowerAscii(own.value) != "yes") continue;
      logs_in = true;
      at = own;
    }
  }
  if (!logs_in) {
    if (at.line > 0) context.notes.Taken(at);
    return {};
  }
  context.notes.NotPossible(at,
                            "passwords are in the SASL backend: `holdfast user import` reads "
                            "Dovecot's password files and shadow files; otherwise create each user "
                            "with `holdfast user add`");
  std::map<std::string, std::vector<std::string>> senders;
  for (const PostfixEntry& entry : context.Tables("smtpd_sender_login_maps").entries) {
    for (const std::string& user : SplitPostfixList(entry.value)) {
      if (entry.name.contains('@')) senders[user].push_back(entry.name);
    }
  }
  std::vector<std::string> commands;
  for (const auto& [user, addresses] : senders) {
    std::string list;
    for (const std::string& address : addresses) list += (list.empty() ? "" : ",") + address;
    commands.push_back(
        format("holdfast user add {} --senders {}", ShellWord(user), ShellWord(list)));
  }
  if (commands.empty()) commands.emplace_back("holdfast user add NAME --senders @DOMAIN");
  return commands;
}

}  // namespace holdfast::cli
