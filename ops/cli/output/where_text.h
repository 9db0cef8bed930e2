// ops/cli/output/where_text.h
// Notes for commands that change the cluster, from the answering node's view of it.
// Threads: pure functions.
#pragma once

#include <string>

#include "proto/admin.pb.h"

namespace holdfast::cli {

// Who has committed a change: "by a quorum; node 3 is unreachable and will catch up when it is
// back". A recent heartbeat does not prove that a node has the change. Empty for a single node.
std::string WhereItHolds(const admin::ClusterStatusResponse& cluster);

// What to do if quorum is lost; otherwise empty.
std::string MissingMajority(const admin::ClusterStatusResponse& cluster);

}  // namespace holdfast::cli
