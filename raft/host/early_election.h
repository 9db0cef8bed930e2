// raft/host/early_election.h
// EarlyElection decides which voter campaigns when the leader's connections have closed. All voters
// notice that at the same moment, and a split vote would cost a whole election timeout. So they
// start in an order that depends on the group, and each yields to a candidate that is as good.
// Only the speed of the election depends on this; see docs/design/failover.md.
// Threads: thread-compatible. No clock: ticks.
#pragma once

#include <algorithm>
#include <cstddef>
#include <utility>
#include <vector>

#include "base/strong_id.h"
#include "raft/core/raft_types.h"

namespace holdfast::raft {

class EarlyElection {
 public:
  static constexpr int kTicksBetweenVoters = 2;

  EarlyElection(NodeId self, GroupId group, std::vector<NodeId> voters, NodeId lost_leader,
                Term term)
      : self_(self), term_(term), order_(std::move(voters)) {
    std::erase(order_, lost_leader);
    if (order_.empty()) return;
    const auto first = static_cast<ptrdiff_t>(group.value() % order_.size());
    std::rotate(order_.begin(), order_.begin() + first, order_.end());
  }

  // The lost leader's.
  Term term() const { return term_; }
  // Returns the ticks since the leader was lost.
  int Tick() { return ++ticks_; }

  // Whether to request pre-votes now. They are requested at each tick, because a voter ignores them
  // until it has lost the leader too.
  bool IsDue(Role role) const {
    return !yielded_ && role != Role::kCandidate && ticks_ >= kTicksBetweenVoters * RankOf(self_);
  }

  // Takes a request for a vote or pre-vote; `last` is the end of this replica's log. False: ignore
  // the request, because its sender will yield to this replica.
  bool Admit(const Message& request, Role role, LogIndex last) {
    if (request.index < last) {
      // The log may have grown since this replica granted the pre-vote.
      if (request.type == MessageType::kVote) yielded_ = false;
      return true;
    }
    const bool is_ahead = role == Role::kCandidate || (role == Role::kPreCandidate && !yielded_ &&
                                                       RankOf(self_) < RankOf(request.from));
    if (is_ahead && request.type == MessageType::kPreVote && request.index == last) return false;
    yielded_ = true;
    return true;
  }

 private:
  int RankOf(NodeId node) const {
    return static_cast<int>(std::find(order_.begin(), order_.end(), node) - order_.begin());
  }

  NodeId self_;
  Term term_;
  std::vector<NodeId> order_;
  int ticks_ = 0;
  bool yielded_ = false;
};

}  // namespace holdfast::raft
