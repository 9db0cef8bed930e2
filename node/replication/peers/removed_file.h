// node/replication/peers/removed_file.h
// The file "removed" in the data directory records that a peer refused this node as removed from
// the cluster. A node that was down during its removal has no trace of that in its store.
// Threads: any; one writer at a time.
// Errors:  kUnavailable: the system's reason.
#pragma once

#include <string>

#include "base/status.h"

namespace holdfast::node {

// Does nothing if the file exists.
absl::Status WriteRemovedFile(const std::string& data_dir);

absl::StatusOr<bool> HasRemovedFile(const std::string& data_dir);

}  // namespace holdfast::node
