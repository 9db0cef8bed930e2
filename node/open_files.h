// node/open_files.h
// The limit on open files. A store that cannot open a file ends the node, so SMTP clients must not
// be able to use up all descriptors.
// Threads: any.
#pragma once

#include <cstdint>

#include "node/config/settings.h"

namespace holdfast::node {

// Raises the soft limit to 65,536, as far as the hard limit allows. Call it before any part of the
// node reads the limit.
void RaiseOpenFilesLimit();

// api.connections_max, but at most an eighth of the limit. 0 if the HTTP API is off.
uint64_t ApiConnectionsWithinOpenFilesLimit(const NodeSettings& settings);

// sessions.sessions_max, or fewer if the limit would not leave enough descriptors for the rest of
// the node. Logs `sessions_limited` then.
uint64_t SessionsWithinOpenFilesLimit(const NodeSettings& settings);

}  // namespace holdfast::node
