// node/admin/core/record_problems.h
// Problems of secrets, users, pauses and nodes, for `status` and `overview`.
// Threads: pure.
#pragma once

#include <absl/time/time.h>

#include <string>
#include <vector>

#include <optional>
#include "node/common/problem.h"
#include "node/replication/control/pauses.h"
#include "node/replication/control/policy.h"
#include "node/replication/records/record_store.h"
#include "proto/admin.pb.h"

namespace holdfast::admin {
class ClusterStatusResponse;
}

namespace holdfast::node {

// When a secret expires according to its issuer; infinite if no date was given.
absl::Time SecretEnds(const RecordRow& row);
// Secrets that have expired, or expire within 30 days.
std::vector<Problem> SecretProblems(const RecordSnapshot& records, absl::Time now);
// Users that a node has suspended automatically.
std::vector<Problem> UserProblems(const RecordSnapshot& records);
Problem ProblemOfPause(const Pause& pause);
// Whether another problem names the same cause: the fallback that the mail of this automatic pause
// or fault takes, or the pause that this fault has led to.
bool IsCoveredByOtherAction(const Pause& pause, const PolicySnapshot& policy, absl::Time now);
// The other pauses that are in effect at `now`.
std::vector<Problem> PauseProblems(const PolicySnapshot& policy, absl::Time now);
// A lost quorum, and members that send no status heartbeat, are stalled, or have another history.
std::vector<Problem> MemberProblems(const admin::ClusterStatusResponse& cluster);

// `text`, followed by the last error of the connection to that node, if there is one.
std::string WithConnectionError(const std::string& text, const admin::ClusterNode& node);

// Why a node sends no heartbeats, if that is known.
std::optional<Problem> CauseOfSilence(const admin::ClusterNode& node);

}  // namespace holdfast::node
