#include "ops/cli/postfix/postfix_ldap_filter.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "base/ascii.h"
#include "base/text.h"
#include "ops/cli/postfix/postfix_text.h"

namespace holdfast::cli {
namespace {

constexpr int kLdapFilterDepthMax = 16;

// "mail=%s", without its parentheses.
std::optional<PostfixLdapFilter> ReadLdapItem(std::string_view item) {
  const size_t equals = item.find('=');
  if (equals == std::string_view::npos || equals == 0) return std::nullopt;
  if (!item.contains('%')) return PostfixLdapFilter{format("({})", item), {}};
  const std::string_view name = item.substr(0, equals);
  const std::string attribute = LowerAscii(name);
  std::string value = LowerAscii(item.substr(equals + 1));
  if (attribute == "proxyaddresses" && value.starts_with("smtp:")) value.erase(0, 5);
  const auto is_name = [](char c) { return absl::ascii_isalnum(c) || c == '-'; };
  if (!std::ranges::all_of(name, is_name) || (value != "%s" && value != "%u" && value != "%u@%d"))
    return std::nullopt;
  return PostfixLdapFilter{format("({}=*)", name), {attribute}};
}

// Each match must compare the key exactly once.
std::optional<PostfixLdapFilter> CombineLdapFilters(char operation,
                                                    const std::vector<PostfixLdapFilter>& parts) {
  PostfixLdapFilter all;
  size_t with_key = 0;
  for (const PostfixLdapFilter& part : parts) {
    all.text += part.text;
    all.attributes.insert(part.attributes.begin(), part.attributes.end());
    all.is_exact &= part.is_exact;
    with_key += part.attributes.empty() ? 0 : 1;
  }
  const size_t allowed = operation == '|' ? parts.size() : operation == '&' ? 1 : 0;
  if (parts.empty() || (with_key != 0 && with_key != allowed)) return std::nullopt;
  for (const PostfixLdapFilter& part : parts) {
    const bool has_conditions = part.text.contains("(&");
    if (operation == '|' && has_conditions && part.attributes != all.attributes)
      all.is_exact = false;
  }
  all.text = format("({}{})", operation, all.text);
  return all;
}

// Removes one filter from the front of `rest`.
std::optional<PostfixLdapFilter> TakeLdapFilter(std::string_view& rest, int depth) {
  if (depth > kLdapFilterDepthMax || !rest.starts_with('(')) return std::nullopt;
  rest = Trimmed(rest.substr(1));
  std::optional<PostfixLdapFilter> filter;
  if (rest.find_first_of("&|!") == 0) {
    const char operation = rest.front();
    rest = Trimmed(rest.substr(1));
    std::vector<PostfixLdapFilter> parts;
    while (rest.starts_with('(')) {
      std::optional<PostfixLdapFilter> part = TakeLdapFilter(rest, depth + 1);
      if (!part) return std::nullopt;
      parts.push_back(*std::move(part));
    }
    filter = CombineLdapFilters(operation, parts);
  } else {
    const std::string_view item = rest.substr(0, rest.find_first_of("()"));
    rest.remove_prefix(item.size());
    filter = ReadLdapItem(item);
  }
  if (!rest.starts_with(')')) return std::nullopt;
  rest = Trimmed(rest.substr(1));
  return filter;
}

}  // namespace

std::optional<PostfixLdapFilter> ReadPostfixLdapFilter(std::string_view query) {
  const std::string whole = query.starts_with('(') ? std::string(query) : format("({})", query);
  std::string_view rest = whole;
  std::optional<PostfixLdapFilter> filter = TakeLdapFilter(rest, 0);
  if (!filter || !rest.empty() || filter->attributes.empty()) return std::nullopt;
  return filter;
}

}  // namespace holdfast::cli
