// node/runtime/cluster/partial_failover.h
// PartialFailover decides which groups a node transfers because it cannot do all of a leader's
// work, although it has a quorum:
//
//   - All groups, if it lacks the secrets key, has lost its outbound path, or has had a broken link
//     to another node for a few seconds. Each goes to a node without such a fault; if there is
//     none, it stays.
//   - A group with mail for a next hop that only other nodes reach goes to one of these, at most
//     once in kLendInterval. The mail is retried there, and the group returns to its preferred
//     node like any other.
//
// Threads: thread-compatible. Pure; times are Clock::SinceBoot().
#pragma once

#include <absl/time/time.h>

#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/strong_id.h"
#include "node/outbound/paths/connect_fault_check.h"
#include "raft/host/group_host.h"

namespace holdfast::node {

struct LeaderFaults {
  bool no_secrets = false;
  ConnectFaultState outbound;
  std::set<NodeId> unreachable;
  bool cannot_replicate = false;
};

struct FailoverMove {
  GroupId group;
  NodeId target;
  std::string reason;
};

class PartialFailover {
 public:
  static constexpr absl::Duration kBrokenLinkFor = absl::Seconds(1);
  static constexpr absl::Duration kLendInterval = absl::Minutes(5);

  // The follower that should lead the group; 0: none. `fit_only`: one without any fault or
  // overload. `among`: one of these, unless it is empty.
  using Choose =
      std::function<NodeId(const raft::GroupStatus&, bool fit_only, const std::set<NodeId>& among)>;

  // Call about once a second.
  std::vector<FailoverMove> Next(const std::vector<raft::GroupStatus>& groups,
                                 const LeaderFaults& faults, const Choose& choose,
                                 absl::Duration now);

  // The groups that have mail for a next hop that only other nodes reach, but left this node for
  // another reason before that was known. They count as transferred at `now`.
  std::vector<GroupId> NoteDeparted(const std::vector<raft::GroupStatus>& groups,
                                    const LeaderFaults& faults, absl::Duration now);

  // Whether the group was transferred within the last minute with mail that this node could not
  // deliver, so that its new leader should retry at once.
  bool WantsRetry(GroupId group, absl::Duration now) const;

 private:
  // Why this node should not lead the group at all; empty: it may.
  std::string Fault(const raft::GroupStatus& group, const LeaderFaults& faults,
                    absl::Duration now) const;

  std::map<NodeId, absl::Duration> unreachable_since_;
  std::map<GroupId, absl::Duration> undelivered_at_;
};

}  // namespace holdfast::node
