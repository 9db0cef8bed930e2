// node/outbound/delivery/port_probe.h
// Tests whether TCP ports accept connections.
// Threads: any; ConnectTo() blocks for a few seconds at most.
#pragma once

#include <string>
#include <vector>

#include "node/config/network_address.h"

namespace holdfast::node {

struct PortProbe {
  SocketAddress address;
  std::string error;  // Empty: connected.
};

// Opens and closes a TCP connection to each address, concurrently, and sets `error`.
void ConnectTo(std::vector<PortProbe>* probes);

}  // namespace holdfast::node
