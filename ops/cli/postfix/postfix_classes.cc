#include "ops/cli/postfix/postfix_classes.h"

#include <utility>

#include "base/text.h"

namespace holdfast::cli {
namespace {

// A domain that is in several lists belongs to the first.
constexpr PostfixClass kClasses[] = {
    {"mydestination", "local_recipient_maps", "local_transport",
     "unknown_local_recipient_reject_code"},
    {"virtual_alias_domains", "", "", "unknown_virtual_alias_reject_code"},
    {"virtual_mailbox_domains", "virtual_mailbox_maps", "virtual_transport",
     "unknown_virtual_mailbox_reject_code"},
    {"relay_domains", "relay_recipient_maps", "relay_transport",
     "unknown_relay_recipient_reject_code"}};

}  // namespace

bool IsPostfixMachine(std::string_view domain, std::string_view hostname) {
  return domain == hostname || domain.starts_with("localhost") || !domain.contains('.');
}

PostfixClasses::PostfixClasses(const PostfixContext& context)
    : parents_match_(context.settings.Lists("parent_domain_matches_subdomains", "relay_domains")) {
  for (const PostfixClass& one : kClasses) Read(context, one);
}

void PostfixClasses::Read(const PostfixContext& context, const PostfixClass& one) {
  const PostfixEntry at = context.settings.At(one.domains);
  List list{&one, one.domains == "relay_domains", {}};
  // The default of virtual_alias_domains is virtual_alias_maps, which has a note of its own.
  const PostfixTables tables =
      one.transport.empty() && at.line == 0
          ? ReadPostfixPatterns(context.settings.Value(one.domains), at, context.read)
          : context.Patterns(one.domains);
  for (const PostfixEntry& entry : tables.entries) {
    const bool is_exception = !entry.is_literal && entry.name.starts_with('!');
    const std::string name = entry.name.substr(is_exception ? 1 : 0);
    // Addresses and local parts are in some tables beside the domains.
    if (name.empty() || name.contains('@')) continue;
    if (one.transport.empty() && at.line == 0 && !name.contains('.')) continue;
    if (is_exception && name.find_first_of(":/") != std::string::npos) {
      context.notes.NotPossible(
          at, format("the exception `{}` is not a domain, so the domains after it are left out",
                     entry.name));
      break;
    }
    if (name == "*" || (name.starts_with('.') && (!list.has_subdomains || parents_match_))) {
      context.notes.NotPossible(
          at, format("`{}` is left out: this list matches domains by their names", name));
      continue;
    }
    const bool is_inline = entry.file == at.file || entry.line == 0;
    list.names.emplace(name, Listed{list.names.size(), is_exception, is_inline ? at : entry});
    patterns_.push_back(name);
    if (list.has_subdomains && parents_match_) patterns_.push_back("." + name);
  }
  lists_.push_back(std::move(list));
}

PostfixClasses::Match PostfixClasses::Find(std::string_view pattern) const {
  pattern.remove_prefix(pattern.rfind('@') + 1);
  for (const List& list : lists_) {
    const Listed* first = nullptr;
    for (const std::string& key : PostfixDomainKeys(pattern, parents_match_)) {
      const auto found = list.names.find(key);
      if (found == list.names.end() || (!list.has_subdomains && key != pattern)) continue;
      if (first == nullptr || found->second.position < first->position) first = &found->second;
    }
    if (first != nullptr && !first->is_exception) return {list.of, first->from};
  }
  return {};
}

}  // namespace holdfast::cli
