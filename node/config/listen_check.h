// node/config/listen_check.h
// Tests whether this machine can bind the TCP addresses of a node file. It never listens on them.
// Threads: any.
// Errors:  kUnavailable, with the setting's name: the port is in use, or no interface has the
//          address. Both are also found for a port that the caller may not bind.
#pragma once

#include <vector>

#include "base/status.h"
#include "node/config/node_settings.h"

namespace holdfast::node {

struct ListenAddress {
  const char* setting;
  SocketAddress address;
  // A gRPC port. It is bound after privileges are dropped, and a wildcard covers both families.
  bool is_grpc = false;
};

std::vector<ListenAddress> ListenAddressesOf(const NodeSettings& node);

// `running`: the settings of a node that will release its ports first, or nullptr. With them, a
// new low port is also refused if the next start will have no more privileges than the caller.
absl::Status CheckListenAddresses(const NodeSettings& settings, const NodeSettings* running);
// The same for one address.
absl::Status CheckListenAddress(const ListenAddress& wanted, const NodeSettings* running);

// Marks the error of a real bind, after which the supervisor must start the node again.
absl::Status AsBindFailure(absl::Status status);
bool IsBindFailure(const absl::Status& status);

}  // namespace holdfast::node
