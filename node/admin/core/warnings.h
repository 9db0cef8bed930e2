// node/admin/core/warnings.h
// Warnings about secrets, users, pauses and nodes, one sentence each, for `status` and `overview`.
// Threads: pure.
#pragma once

#include <absl/time/time.h>

#include <string>
#include <vector>

#include "node/replication/control/policy.h"
#include "node/replication/records/record_store.h"

namespace holdfast::admin {
class ClusterStatusResponse;
}

namespace holdfast::node {

// When a secret expires according to its issuer; infinite if no date was given.
absl::Time SecretEnds(const RecordRow& row);
// Secrets that have expired, or expire within 30 days.
std::vector<std::string> SecretWarnings(const RecordSnapshot& records, absl::Time now);
// Users that a node has suspended automatically.
std::vector<std::string> UserWarnings(const RecordSnapshot& records);
// Pauses that are in effect at `now`.
std::vector<std::string> PauseWarnings(const PolicySnapshot& policy, absl::Time now);
// Members that send no status heartbeat, are stalled, or have another history.
std::vector<std::string> MemberWarnings(const admin::ClusterStatusResponse& cluster);

}  // namespace holdfast::node
