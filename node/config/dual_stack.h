// node/config/dual_stack.h
// The address "*:PORT", which stands for all IPv4 and IPv6 addresses.
// Threads: pure.
#pragma once

#include <vector>

#include "node/config/network_address.h"

namespace holdfast::node {

// As SocketAddress::ip.
inline constexpr const char* kDualStackIp = "*";

// As SocketAddress::Parse(), and also "*:PORT".
inline std::optional<SocketAddress> ParseListenAddress(
    const std::string& text, std::optional<uint16_t> default_port = std::nullopt) {
  if (!text.starts_with("*:")) return SocketAddress::Parse(text, default_port);
  std::optional<SocketAddress> address = SocketAddress::Parse("0.0.0.0" + text.substr(1));
  if (address) address->ip = kDualStackIp;
  return address;
}

// The ordinary addresses that `address` occupies.
inline std::vector<SocketAddress> ExpandDualStack(const SocketAddress& address) {
  if (address.ip != kDualStackIp) return {address};
  return {{"0.0.0.0", address.port}, {"::", address.port}};
}

}  // namespace holdfast::node
