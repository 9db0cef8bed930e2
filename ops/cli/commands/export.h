// ops/cli/commands/export.h
// Reads the state that `holdfast export` prints, and that `holdfast apply` compares with its file.
// Threads: the command's own.
// Errors:  false means that the session has printed one.
#pragma once

#include "ops/cli/apply/cluster_state.h"
#include "ops/cli/core/session.h"

namespace holdfast::cli {

// The cluster's status and its members' settings.
bool ReadMembership(Session& session, ClusterState* state);
// The policy, and records such as users and secrets.
bool ReadClusterObjects(Session& session, ClusterState* state);

}  // namespace holdfast::cli
