// node/config/listen_check.h
// Tests whether this machine can bind the TCP addresses of a node file. It never listens on them.
// Threads: any.
// Errors:  kUnavailable, with the setting's name: the port is in use, or no interface has the
//          address. Other causes, such as missing privileges, are left to the real bind.
#pragma once

#include "base/status.h"
#include "node/config/node_settings.h"

namespace holdfast::node {

// `running`: the settings of a node that will release its ports first, or nullptr.
absl::Status CheckListenAddresses(const NodeSettings& settings, const NodeSettings* running);

}  // namespace holdfast::node
