// node/admin/maintenance/member_duty.h
// The duty that makes this node follow its MemberSettings, and reports the result in a record
// (docs/design/member-settings.md).
// Threads: runs in `member_context`, and blocks there. Lifetime: the parts outlive that context's
// last task.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "base/status.h"
#include "node/admin/maintenance/maintenance_service.h"
#include "proto/members.pb.h"

namespace holdfast::node {

// Restarts the node with these settings as a trial. An error says why that must wait.
using TrialRestart = std::function<absl::Status(const admin::MemberSettings&)>;

void AddMemberDuty(const MaintenanceParts& parts, TrialRestart restart);

// If the node file differs from the node's stored report, stores a new one, and waits up to ten
// seconds for that. A replacement inherits the report, so call this before the node is ready.
// Fails only with kCancelled, if `give_up` has returned true.
absl::Status ReportChangedNodeFile(const MaintenanceParts& parts,
                                   const std::function<bool()>& give_up);

// `stored` with the services that `setup` has left for this start, if the cluster lacks them.
std::optional<admin::MemberSettings> WithFirstServices(const MaintenanceParts& parts,
                                                       admin::MemberSettings stored);

// Sets the fields of `report` that describe the node file and the running node.
void DescribeMember(const MaintenanceParts& parts, admin::MemberReport* report);

}  // namespace holdfast::node
