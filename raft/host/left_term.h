// raft/host/left_term.h
// LeftTerm is what a replica guarantees after leaving the term of a lost leader
// (GroupHost::LeaveTerm()): it acknowledges nothing further from that leader. If a set of voters
// satisfies FencesLeader() and all have left the term, then every entry that the leader
// committed or could still have committed is in the rows or the log of at least one of them.
// Threads: values, and a pure function.
#pragma once

#include <functional>
#include <set>
#include <vector>

#include "base/status.h"
#include "base/strong_id.h"
#include "raft/core/raft_types.h"

namespace holdfast::raft {

struct LeftTerm {
  Term term = 0;  // The replica's current term.
  // The rows hold at least everything up to `applied`, and the log the rest up to `last`. Nothing
  // is appended until there is a new leader.
  LogIndex applied = 0;
  LogIndex last = 0;
  // The members at `applied`, or later.
  std::vector<NodeId> voters;
  std::vector<NodeId> voters_outgoing;
};

// Called once, on the raft context, when the new term is on disk; never, if the host stops before.
using LeaveCallback = std::function<void(const absl::StatusOr<LeftTerm>&)>;

// Whether `nodes` is a quorum of the voters (of both halves, in a joint configuration).
//
// Intersecting every quorum of these voters is not enough. A configuration takes effect when it is
// applied, so the leader may still commit with the previous one. It is at most one behind, and only
// a quorum is certain to intersect that configuration's quorums too (Raft thesis, 4.1 and 4.3).
bool FencesLeader(const std::set<NodeId>& nodes, const std::vector<NodeId>& voters,
                  const std::vector<NodeId>& voters_outgoing);

}  // namespace holdfast::raft
