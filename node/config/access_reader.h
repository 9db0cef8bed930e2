// node/config/access_reader.h
// Reads the policy's `inbound_checks`. Private to this directory.
// Threads: thread-compatible.
#pragma once

#include <memory>

#include <vector>
#include "node/config/config_text.h"
#include "node/config/network_address.h"

namespace holdfast::node {

// Null if the policy has none. It warns of clients that are `trusted`, and so never checked.
std::shared_ptr<const AccessSettings> ReadAccessChecks(const ConfigScope& root,
                                                       const std::vector<Network>& trusted);

}  // namespace holdfast::node
