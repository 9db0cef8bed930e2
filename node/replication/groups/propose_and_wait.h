// node/replication/groups/propose_and_wait.h
// Proposes a command and blocks until its result is known, for operator requests.
// Threads: any that may block.
// Errors:  see raft::ProposeResult; kDeadlineExceeded: the outcome is unknown.
#pragma once

#include <absl/time/time.h>

#include "base/clock.h"
#include "node/replication/groups/groups.h"

namespace holdfast::node {

raft::ProposeResult ProposeAndWait(Groups& groups, const Clock& clock, GroupId group,
                                   raft::Proposal proposal, absl::Time deadline);

// Waits briefly until this node has applied `index`, so that the caller's next read sees the change
// even if another node leads the group.
void WaitApplied(const Groups& groups, const Clock& clock, GroupId group, raft::LogIndex index,
                 absl::Time deadline);

}  // namespace holdfast::node
