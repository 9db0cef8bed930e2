#include "ops/cli/postfix/postfix_aliases.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "base/text.h"
#include "node/lists/list_text.h"

namespace holdfast::cli {
namespace {

bool IsWholeDomain(const std::string& key) { return !key.contains('@'); }

std::string AliasText(const std::string& key) { return IsWholeDomain(key) ? "@" + key : key; }

bool IsValidInAliases(const std::string& key) {
  const auto address = lists::ReadListAddress(AliasText(key));
  return address && address->local_part != "*" && !address->had_invisible &&
         std::ranges::all_of(key.substr(0, key.rfind('@') + 1), absl::ascii_isgraph);
}

std::set<std::string> InLowerCase(const std::set<std::string>& targets) {
  std::set<std::string> lower;
  for (const std::string& target : targets) lower.insert(LowerAscii(target));
  return lower;
}

// A node expands the targets again, which Postfix does not do with the maps that come earlier.
bool IsStable(const PostfixAliases& aliases, const PostfixAlias& alias) {
  const std::set<std::string> targets = InLowerCase(alias.targets);
  return std::ranges::all_of(targets, [&](const std::string& target) {
    auto next = aliases.find(target);
    if (next == aliases.end()) next = aliases.find(PostfixAliasDomain(target));
    if (next == aliases.end() || LeadsToItself(*next)) return true;
    const std::set<std::string> again = InLowerCase(next->second.targets);
    return again.contains(target) && std::ranges::includes(targets, again);
  });
}

}  // namespace

std::string PostfixAliasDomain(const std::string& address) {
  return LowerAscii(address.substr(address.rfind('@') + 1));
}

bool LeadsToItself(const PostfixAliases::value_type& alias) {
  return InLowerCase(alias.second.targets) == std::set{alias.first};
}

void TellPostfixAlias(const PostfixContext& context, const PostfixAliases::value_type& alias,
                      std::string_view text) {
  const PostfixEntry& from = alias.second.from;
  const PostfixEntry part{AliasText(alias.first), "", from.file, from.line};
  context.notes.AddParts(from, {part});
  context.notes.NotPossible(part, text);
}

void KeepHostableAliases(const PostfixContext& context,
                         const std::function<bool(const std::string&)>& may_have_aliases,
                         const std::function<bool(const std::string&)>& may_be_target,
                         PostfixAliases* aliases) {
  for (auto& alias : *aliases) {
    if (LeadsToItself(alias)) continue;
    const std::string& key = alias.first;
    std::set<std::string>& targets = alias.second.targets;
    const bool is_hosted = may_have_aliases(PostfixAliasDomain(key)) && IsValidInAliases(key);
    const bool has_several = targets.size() > 1;
    const size_t lost = std::erase_if(targets, [&](const std::string& target) {
      if (LowerAscii(target) == key && !IsWholeDomain(key))
        return is_hosted && !may_be_target(target);
      return !is_hosted || !IsValidInAliases(target) || (IsWholeDomain(target) && has_several) ||
             !may_be_target(target);
    });
    if (lost == 0 && !targets.empty()) continue;
    TellPostfixAlias(
        context, alias,
        is_hosted ? "incoming mail reaches only the targets that are addresses with a mailbox on "
                    "another server: forward it there"
                  : "the alias does not apply to incoming mail, because its domain "
                    "cannot be hosted: move it to the mailbox server");
  }
  std::erase_if(*aliases, [](const auto& alias) { return alias.second.targets.empty(); });
  // Without one alias, its address may fall to a catch-all.
  for (std::vector<std::string> unstable = {""}; !unstable.empty();) {
    unstable.clear();
    for (const auto& alias : *aliases) {
      if (LeadsToItself(alias) || IsStable(*aliases, alias.second)) continue;
      TellPostfixAlias(context, alias,
                       "the alias does not apply to incoming mail, because a target would be "
                       "rewritten again: move it to the mailbox server");
      unstable.push_back(alias.first);
    }
    for (const std::string& key : unstable) aliases->erase(key);
  }
}

std::string PostfixAliasLine(const PostfixAliases::value_type& alias) {
  std::string line = AliasText(alias.first);
  const char* separator = " ";
  for (const std::string& target : alias.second.targets) {
    line += std::exchange(separator, ", ") + AliasText(target);
  }
  return line + '\n';
}

}  // namespace holdfast::cli
