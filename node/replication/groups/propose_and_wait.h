// node/replication/groups/propose_and_wait.h
// Proposes a command and blocks until its result is known, for operator requests.
// Threads: any that may block.
// Errors:  see raft::ProposeResult; kDeadlineExceeded: the outcome is unknown.
#pragma once

#include <absl/time/time.h>

#include "base/awaited.h"
#include "base/clock.h"
#include "node/replication/groups/groups.h"
#include "proto/command.pb.h"

namespace holdfast::node {

// Includes WaitApplied(), whose error replaces an OK status; `index` is then not 0.
raft::ProposeResult ProposeAndWait(Groups& groups, const Clock& clock, GroupId group,
                                   command::Command command, std::vector<raft::Body> bodies,
                                   absl::Time deadline);

// The result of a proposal, or the status that says that its outcome is unknown.
raft::ProposeResult ResultWithin(const Awaited<raft::ProposeResult>& proposed,
                                 absl::Duration timeout);

// Waits until this node has applied `index`, so that the caller's next read sees the change even if
// another node leads the group. kDeadlineExceeded at the deadline, or after 20 seconds.
absl::Status WaitApplied(const Groups& groups, const Clock& clock, GroupId group,
                         raft::LogIndex index, absl::Time deadline);

}  // namespace holdfast::node
