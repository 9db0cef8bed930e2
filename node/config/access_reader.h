// node/config/access_reader.h
// Reads the policy's `inbound_checks`. Private to this directory.
// Threads: thread-compatible.
#pragma once

#include <memory>

#include "node/config/config_text.h"

namespace holdfast::node {

// Null if the policy has none.
std::shared_ptr<const AccessSettings> ReadAccessChecks(const ConfigScope& root);

}  // namespace holdfast::node
