// raft/host/leader_watch.h
// LeaderWatch detects that a replica has lost its leader, long before the election timeout: the
// leader's connections have closed and not reopened, or its heartbeats are clearly overdue. It also
// tracks whether the replica is in a term that this leader cannot lead, because the replica entered
// it by itself (by leaving the previous term or campaigning) or advanced from there with a
// candidate.
// Threads: thread-compatible. No clock: ticks.
#pragma once

#include <algorithm>

#include "raft/core/raft_types.h"

namespace holdfast::raft {

class LeaderWatch {
 public:
  LeaderWatch(int election_ticks, int heartbeat_ticks)
      : election_ticks_(election_ticks),
        silence_max_(std::max(election_ticks / 2, 3 * heartbeat_ticks)) {}

  // Call after each step of the core.
  void Follow(Role role, NodeId leader, Term term) {
    // A newly elected leader gets time to announce itself.
    if (term != term_ && term_ != 0) Heard();
    role_ = role;
    leader_ = leader;
    term_ = term;
    // The term has a leader after all, which may be the same one.
    if (role == Role::kFollower && leader != kNoNode) own_term_ = 0;
    if (role == Role::kCandidate) own_term_ = term;
  }
  // The leader has sent something.
  void Heard() {
    silent_ticks_ = 0;
    closed_ = false;
  }
  // Call when a node's connections to this node have closed.
  void Closed(NodeId node) { closed_ |= node == leader_ && node != kNoNode; }
  void Tick() { ++silent_ticks_; }
  // The replica has left its term and entered `term`. Follow() comes next.
  void Left(Term term) { own_term_ = term; }
  // A candidate requested the replica's vote in `term`, which has no leader yet. Follow() comes
  // next.
  void Asked(Term term) {
    if (has_left()) own_term_ = term;
  }

  bool has_left() const { return leader_ == kNoNode && own_term_ == term_ && own_term_ != 0; }
  bool has_lost() const {
    if (has_left()) return true;
    if (role_ == Role::kPreCandidate) return closed_;
    return role_ == Role::kFollower && (closed_ || silent_ticks_ >= silence_max_);
  }
  // For how long the leader, which may be this replica, can still count on it to elect no other.
  int lease_ticks() const {
    if (leader_ == kNoNode) return 0;
    return role_ == Role::kLeader ? election_ticks_ : std::max(0, election_ticks_ - silent_ticks_);
  }

 private:
  const int election_ticks_;
  const int silence_max_;
  Role role_ = Role::kFollower;
  NodeId leader_;
  Term term_ = 0;
  Term own_term_ = 0;
  int silent_ticks_ = 0;
  bool closed_ = true;  // At process start, the leader has not connected yet.
};

}  // namespace holdfast::raft
