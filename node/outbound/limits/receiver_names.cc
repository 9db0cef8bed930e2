#include "node/outbound/limits/receiver_names.h"

#include <algorithm>
#include <functional>
#include <string_view>
#include <utility>

#include "node/outbound/limits/destination_limits.h"

namespace holdfast::node {
namespace {

// Providers whose addresses rotate, and the suffix under which each is counted.
constexpr std::pair<std::string_view, std::string_view> kProviderSuffixes[] = {
    {".google.com", ".google.com"},
    {".googlemail.com", ".google.com"},
    {".olc.protection.outlook.com", ".olc.protection.outlook.com"},
    {".mail.protection.outlook.com", ".mail.protection.outlook.com"},
    {".mx.microsoft", ".mail.protection.outlook.com"},
    {".yahoodns.net", ".yahoodns.net"},
    {".icloud.com", ".icloud.com"},
};

std::string_view SuffixOf(const PolicySnapshot& policy, std::string_view host) {
  for (const auto& [suffix, name] : kProviderSuffixes) {
    if (host.ends_with(suffix)) return name;
  }
  const std::string_view pattern = NextHopRuleOf(policy, host, "").pattern;
  return pattern.starts_with('.') ? pattern : std::string_view();
}

}  // namespace

std::string ReceiverNames::IdOf(const PolicySnapshot& policy, const FoundHosts& hosts) {
  const std::string_view suffix = SuffixOf(policy, hosts.names.front());
  const auto is_covered = [&](const std::string& host) { return SuffixOf(policy, host) == suffix; };
  if (!suffix.empty() && std::ranges::all_of(hosts.names, is_covered)) return std::string(suffix);
  std::string names, addresses;
  for (const std::string& name : hosts.names) names.append(name).append(1, ' ');
  for (const auto& address : hosts.addresses) addresses.append(address.ToString()).append(1, ' ');
  const uint64_t key = std::hash<std::string>()(names);
  const uint64_t found = std::hash<std::string>()(addresses);
  if (young_.size() >= kHostSetsMax / 2) old_ = std::exchange(young_, {});
  if (!hosts.incomplete) {
    const auto before = old_.find(key);
    uint64_t& known =
        young_.try_emplace(key, before == old_.end() ? found : before->second).first->second;
    if (known != found) known = 0;
    if (known == 0) return hosts.names.front() + "#" + std::to_string(key);
  }
  return hosts.addresses.front().ToString() + "#" + std::to_string(found);
}

}  // namespace holdfast::node
