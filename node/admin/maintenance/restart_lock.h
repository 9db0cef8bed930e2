// node/admin/maintenance/restart_lock.h
// The restart lock lets one run at a time restart nodes. It is a lease in a record of the control
// group; the record's version check decides between concurrent requests.
// Threads: pure.
#pragma once

#include <absl/time/time.h>

#include <string>

#include "base/status.h"
#include "proto/maintenance.pb.h"

namespace holdfast::node {

inline constexpr uint32_t kRestartLockSecondsMax = 600;
inline constexpr absl::Duration kRestartPlanLifetime = absl::Hours(1);

// If `granted`, the result has the state to store; otherwise that of the holder. `stored` is empty
// if there is no record. kInvalidArgument: the request exceeds a limit.
absl::StatusOr<admin::RestartLockResponse> DecideRestartLock(
    const admin::RestartLockState& stored, const admin::RestartLockRequest& request,
    const std::string& actor, absl::Time now);

}  // namespace holdfast::node
