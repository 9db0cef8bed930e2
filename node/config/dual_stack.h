// node/config/dual_stack.h
// The address "*:PORT" of the HTTP API and the console: one socket for all IPv4 and IPv6 addresses.
// Threads: pure.
#pragma once

#include <vector>

#include "node/config/network_address.h"

namespace holdfast::node {

// As SocketAddress::ip.
inline constexpr const char* kDualStackIp = "*";

// The ordinary addresses that `address` occupies.
inline std::vector<SocketAddress> ExpandDualStack(const SocketAddress& address) {
  if (address.ip != kDualStackIp) return {address};
  return {{"0.0.0.0", address.port}, {"::", address.port}};
}

}  // namespace holdfast::node
