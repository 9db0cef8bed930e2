// node/config/listen_check.h
// Tests whether this machine can bind the TCP addresses of a node file. It never listens on them.
// Threads: any.
// Errors:  kUnavailable, with the setting's name: the port is in use, or no interface has the
//          address. Both are also found for a port that the caller may not bind. A lack of
//          privileges itself is left to the real bind, because the next start may have them.
#pragma once

#include <vector>

#include "base/status.h"
#include "node/config/node_settings.h"

namespace holdfast::node {

struct ListenAddress {
  const char* setting;
  SocketAddress address;
};

std::vector<ListenAddress> ListenAddressesOf(const NodeSettings& node);

// `running`: the settings of a node that will release its ports first, or nullptr.
absl::Status CheckListenAddresses(const NodeSettings& settings, const NodeSettings* running);

}  // namespace holdfast::node
