// node/replication/control/restored_policy.h
// Policy versions restored from a backup are replicated by SetRecords under a reserved kind, so
// that they are applied atomically with the secrets that they refer to.
//
// The name of each change is its version number. The highest takes effect if it is above the
// current one. `expected_version` is always the policy's version before the command; the value is a
// command::SetPolicy without an expected version.
// Threads: constants.
#pragma once

#include <string_view>

namespace holdfast::node {

inline constexpr std::string_view kRestoredPolicyKind = "policy";

}  // namespace holdfast::node
