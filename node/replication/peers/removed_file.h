// node/replication/peers/removed_file.h
// Two files in the data directory record an Exclusion, because the store may have no trace of it:
//
//   removed      The node was removed from the cluster. Only `cluster recover` reads it, for a
//                warning; without the members, the node cannot become current anyway.
//   superseded   The node's incarnation, and the members that were recovered from it. It keeps the
//                old nodes fenced after a restart, also while they cannot reach that member.
//
// Threads: any; one writer at a time.
// Errors:  kUnavailable: the system's reason.
#pragma once

#include <set>
#include <string>

#include "base/status.h"
#include "node/replication/peers/peer_evidence.h"

namespace holdfast::node {

// Never deletes the file "removed".
absl::Status WriteExclusion(const std::string& data_dir, const std::string& incarnation,
                            const Exclusion& exclusion);

absl::StatusOr<bool> HasRemovedFile(const std::string& data_dir);

// Empty also if the file describes another incarnation.
absl::StatusOr<std::set<NodeId>> ReadRecoveredMembers(const std::string& data_dir,
                                                      const std::string& incarnation);

}  // namespace holdfast::node
