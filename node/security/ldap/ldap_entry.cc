#include "node/security/ldap/ldap_entry.h"

#include <charconv>

#include "smtp/protocol/address.h"

namespace holdfast::node {

std::optional<LdapAttribute> ParseLdapAttribute(std::string_view description) {
  const std::string lower = smtp::ToLowerAscii(description);
  LdapAttribute attribute{lower.substr(0, lower.find(';')), std::nullopt};
  const size_t option = lower.find(";range=");
  if (option == std::string::npos) return attribute;
  std::string_view last = std::string_view(lower).substr(option + 1);
  last = last.substr(0, last.find(';'));
  if (!last.contains('-')) return std::nullopt;
  last.remove_prefix(last.find('-') + 1);
  if (last == "*") return attribute;
  uint32_t index = 0;
  const auto [end, error] = std::from_chars(last.data(), last.data() + last.size(), index);
  if (error != std::errc() || end != last.data() + last.size()) return std::nullopt;
  attribute.next_value = uint64_t{index} + 1;
  return attribute;
}

}  // namespace holdfast::node
