// ops/cli/provision/member_changes.h
// Carries out a MemberPlan for `holdfast apply` and `setup`. It needs to reach only one node,
// because the others follow the cluster's records.
// Threads: the command's own; the functions block.
#pragma once

#include <string>

#include "ops/cli/apply/member_plan.h"
#include "ops/cli/core/session.h"
#include "ops/cli/remote/restart_lease.h"

namespace holdfast::cli {

// For a RestartLease that survives a restart of the connected node.
RestartLease::Send LockCallsOf(const Session& session);

// Adds a problem for each new peer address that leads to another member, by this machine's DNS.
// The nodes would accept it, because they only test that a connection opens.
void CheckPeerAddressesDiffer(const ClusterState& state, MemberPlan& plan);

// Has every node check the plan, and changes nothing. The error names each node that objects.
absl::Status CheckMemberPlan(Session& session, const MemberPlan& plan);

// Returns when the node has the settings and, after a restart, the cluster is healthy. If the node
// refuses them, its previous ones are stored again.
absl::Status ChangeMember(Session& session, const MemberStep& step, const RestartLease& lease,
                          const std::string& reason);

// Waits until all running nodes have reported their services, which a new one may not have yet.
absl::Status AwaitMemberReports(Session& session);

// Prints a warning for each member whose node file closes a port of the cluster.
void WarnOfClosedPorts(Session& session);

}  // namespace holdfast::cli
