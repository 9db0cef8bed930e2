// node/config/seed_policy.h
// The policy file that the node file names, for a cluster that has no policy yet.
// Threads: functions without state.
// Errors:  kInvalidArgument: the file is unreadable or has errors, which the message lists with
//          their positions.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "node/config/settings.h"

namespace holdfast::node {

// Empty: the node file names none.
absl::StatusOr<std::string> ReadSeedPolicy(const NodeSettings& settings);

// Checks that `text`, a result of ReadSeedPolicy(), needs no feature level above `level`.
absl::Status CheckSeedLevel(const NodeSettings& settings, const std::string& text, uint32_t level);

// Whether the file was modified after the policy's last change and equals none of its `versions`,
// apart from layout and comments.
bool HasUnappliedEdit(const NodeSettings& settings, absl::Time last_change,
                      const std::vector<std::string>& versions);

}  // namespace holdfast::node
