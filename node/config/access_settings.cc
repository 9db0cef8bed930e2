#include "node/config/access_settings.h"

#include "base/text.h"
#include "smtp/protocol/address_extension.h"

namespace holdfast::node {
namespace {

std::optional<bool> FindAccessKey(const AccessList& list, std::string_view key) {
  const auto found = list.names.find(key);
  return found == list.names.end() ? std::nullopt : std::optional(found->second);
}

}  // namespace

std::optional<bool> AccessList::Find(const smtp::IpAddress& address) const {
  for (const auto& [network, is_entry] : networks) {
    if (network.Contains(address)) return is_entry;
  }
  return std::nullopt;
}

std::optional<bool> AccessList::Find(std::string_view host) const {
  for (size_t at = 0; at != std::string_view::npos; at = host.find('.', at + 1)) {
    if (const std::optional<bool> found = FindAccessKey(*this, host.substr(at))) return found;
  }
  return std::nullopt;
}

std::optional<bool> AccessList::Find(const smtp::Path& path, std::string_view delimiters) const {
  if (path.is_null()) return FindAccessKey(*this, "<>");
  const std::string user = smtp::ToLowerAscii(smtp::UnquoteLocalPart(path.local_part));
  const std::string_view bare = smtp::WithoutExtension(user, delimiters);
  const auto find_user_at = [&](std::string_view domain) {
    const std::optional<bool> found = FindAccessKey(*this, format("{}@{}", user, domain));
    return found ? found : FindAccessKey(*this, format("{}@{}", bare, domain));
  };
  if (const std::optional<bool> found = find_user_at(path.domain_key)) return found;
  if (const std::optional<bool> found = Find(path.domain_key)) return found;
  return find_user_at("");
}

}  // namespace holdfast::node
