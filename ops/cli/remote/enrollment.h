// ops/cli/remote/enrollment.h
// Obtains a node id for a slot with an empty volume: asks the other slots until PlanEnrollment()
// has a result, and carries that out. Meanwhile it tells them on the admin port that this slot is
// empty, as holdfastd goes on to do while a new cluster forms.
// Threads: blocks its caller.
#pragma once

#include <functional>
#include <string>

#include "base/status.h"
#include "ops/cli/setup/enroll_plan.h"
#include "proto/bundle.pb.h"
#include "raft/transport/peer_address.h"

namespace holdfast::cli {

// `listen`: the admin address, whose port all slots use. `tls`: a node certificate for this slot.
// `keep_waiting` gets the reason after each undecided round; false ends it with that error.
absl::StatusOr<Enrollment> EnrollEmptySlot(
    const Slots& slots, const raft::HostAndPort& listen, const admin::AdminBundle& tls,
    const std::function<bool(const std::string& reason)>& keep_waiting);

}  // namespace holdfast::cli
