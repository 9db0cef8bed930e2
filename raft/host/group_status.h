// raft/host/group_status.h
// What GroupHost reports about its replicas.
// Threads: values.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base/strong_id.h"
#include "raft/core/raft_types.h"

namespace holdfast::raft {

// One group as seen from this node; copied, a moment old.
struct GroupStatus {
  GroupId group;
  Role role = Role::kFollower;
  // This node leads, and its state machine has been told so.
  bool leading = false;
  NodeId leader;  // 0: unknown.
  // This node leads and is handing over, or has asked another to take over in this term: no read
  // point of it may be relied on. Or nobody is known to lead the term after that one yet.
  bool handing_over = false;
  // This replica votes and has lost the leader: see LeaderWatch. `left_term`: it has left its term.
  bool lost_leader = false;
  bool left_term = false;
  // The newest configuration applied here; `voters_outgoing` is not empty while it is joint.
  std::vector<NodeId> voters;
  std::vector<NodeId> learners;
  std::vector<NodeId> voters_outgoing;
  // This replica lags behind its leader's log: a snapshot is being pulled or installed, or waits.
  bool receiving_snapshot = false;
  // Of a leader: how far each other member's log is known to match, and whether it was heard from
  // within an election timeout.
  struct Member {
    LogIndex match{};
    bool active = false;
    bool learner = false;
    // It is active and lacks entries, but has made no progress for the stall timeout.
    bool stalled = false;
  };
  std::map<NodeId, Member> members;
  Term term{};
  LogIndex commit{};
  LogIndex applied{};
  LogIndex first{};  // First header still in the log; last + 1 when none is.
  LogIndex last{};
  uint64_t undecided_proposals = 0;
  uint64_t undecided_bytes = 0;
};

// The part of a GroupStatus that is asked for with each message.
struct Leadership {
  NodeId leader;
  bool leading = false;
  bool handing_over = false;
};

// The peers whose committed entries contradict this node's, each with the evidence in words.
using Divergences = std::map<NodeId, std::string>;

// Whether this node's replication works, over all groups. See ProgressWatch and HistoryCheck.
struct ReplicationHealth {
  // It resigned because it could not commit, and has not passed a probe since.
  bool resigned = false;
  // It commits nothing, but keeps its groups, because the other nodes have no quorum without it.
  bool stuck = false;
  // It has resigned repeatedly, and should not be given groups yet.
  bool backing_off = false;
  Divergences diverged;
};

}  // namespace holdfast::raft
