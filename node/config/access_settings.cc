#include "node/config/access_settings.h"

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
  return Find(AccessKeysOf(path, delimiters));
}

std::optional<bool> AccessList::Find(const std::vector<std::string>& keys) const {
  for (size_t i = 0; i < keys.size() && !names.empty(); ++i) {
    if (const std::optional<bool> found = FindAccessKey(*this, keys[i])) return found;
  }
  return std::nullopt;
}

std::vector<std::string> AccessKeysOf(const smtp::Path& path, std::string_view delimiters) {
  if (path.is_null()) return {"<>"};
  const std::string user = smtp::ToLowerAscii(smtp::UnquoteLocalPart(path.local_part));
  const std::string_view bare = smtp::WithoutExtension(user, delimiters);
  const std::string& domain = path.domain_key;
  std::vector<std::string> keys;
  keys.reserve(8);
  const auto add_user_at = [&](std::string_view at) {
    keys.emplace_back(user).append("@").append(at);
    if (bare != user) keys.emplace_back(bare).append("@").append(at);
  };
  add_user_at(domain);
  for (size_t at = 0; at != std::string::npos; at = domain.find('.', at + 1))
    keys.push_back(domain.substr(at));
  add_user_at("");
  return keys;
}

}  // namespace holdfast::node
