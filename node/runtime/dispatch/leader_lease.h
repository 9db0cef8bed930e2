// node/runtime/dispatch/leader_lease.h
// LeaderLease says whether this node's committed intents are certainly still open: the fence before
// a final dot. If a quorum acknowledged something sent at time T, any other leader is elected after
// T, and settles no intent for the least election timeout (InDoubt). So until then, less a margin,
// no other leader attempts this unit. A lease does not prove that this node leads.
//
// The committing of an entry is such an acknowledgement: it was proposed after T. When that is too
// long ago, a read point is asked for, which is another. A leader that handed over, or asked
// another node to take over, has no lease: that node may be elected at once.
//
// Threads:  thread-safe. Lifetime: groups and clock outlive it and its callbacks.
// Limits:   one read point at a time for the group; those that wait share the next one. At most one
//           waits for each attempt under way.
#pragma once

#include <absl/time/time.h>

#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "base/status.h"
#include "base/strong_id.h"
#include "node/replication/groups/groups.h"
#include "raft/host/group_host.h"

namespace holdfast::node {

class LeaderLease : public std::enable_shared_from_this<LeaderLease> {
 public:
  using Done = std::function<void(absl::Status)>;

  // `lifetime`: the least election timeout less a margin; infinite: no other node could lead.
  LeaderLease(GroupId group, Groups& groups, const Clock& clock, absl::Duration lifetime)
      : group_(group), groups_(groups), clock_(clock), lifetime_(lifetime) {}

  // Something that was begun at `since` has been committed. OK: the lease holds now. Otherwise
  // kAborted. Calls `done` at once or later, once.
  void Confirm(absl::Duration since, Done done);
  // Confirm() would say OK at once.
  bool Holds(absl::Duration since) const;

 private:
  void AskForAll();
  void OnRead(const absl::StatusOr<raft::ReadPoint>& point);

  const GroupId group_;
  Groups& groups_;
  const Clock& clock_;
  const absl::Duration lifetime_;
  Mutex mutex_;
  std::vector<Done> waiting_ ABSL_GUARDED_BY(mutex_);
  std::vector<Done> asked_ ABSL_GUARDED_BY(mutex_);  // Of the read under way.
  bool reading_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace holdfast::node
