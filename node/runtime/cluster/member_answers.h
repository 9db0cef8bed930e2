// node/runtime/cluster/member_answers.h
// A member counts as active until it has been silent for an election timeout of the leader's term,
// so that a change of leader does not look like a failure. Decisions use Answers() instead.
// Threads: pure functions.
#pragma once

#include "raft/host/group_status.h"

namespace holdfast::node {

// The member is active, and has acknowledged an entry to this leader.
inline bool Answers(const raft::GroupStatus::Member& member) {
  return member.active && member.match != 0;
}

}  // namespace holdfast::node
