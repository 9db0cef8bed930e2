// node/config/blocklist_reader.h
// Reads the policy's `blocklists` and `blocklist_exceptions`. Private to this directory.
// Threads: thread-compatible.
#pragma once

#include <memory>

#include "node/config/config_reader.h"
#include "node/config/config_text.h"

namespace holdfast::node {

// Null if the policy has no blocklist.
std::shared_ptr<const BlocklistSettings> ReadBlocklists(const ConfigScope& root,
                                                        const PolicyReadOptions& options);

}  // namespace holdfast::node
