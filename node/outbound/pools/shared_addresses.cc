#include "node/outbound/pools/shared_addresses.h"

#include "base/text.h"

namespace holdfast::node {

std::string SharedName(const smtp::IpAddress& ip, NodeId node) {
  return format("{}@{}", ip.ToString(), node.value());
}

bool IsSharedName(std::string_view name) { return name.contains('@'); }

std::string_view WithoutNode(std::string_view name) { return name.substr(0, name.find('@')); }

std::vector<SharedAddress> SharedAddresses(const AddressClaims& claims) {
  std::vector<SharedAddress> shared;
  for (const auto& [ip, holders] : claims.own) {
    if (holders.size() < 2 || ip.IsLoopback()) continue;
    for (const AddressHolder& holder : holders) {
      if (!holder.draining) shared.push_back({ip, holder});
    }
  }
  return shared;
}

}  // namespace holdfast::node
