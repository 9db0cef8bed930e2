// node/inbound/replay/witnesses.h
// Witnesses is the set of a queue group's voters that gave the same answer after losing its leader.
// LostLeaders is the asking node's state for such groups: which nodes to ask, and when to tell them
// to leave the leader's term. That requires all reachable voters to agree, so that one or two bad
// links cannot depose a leader.
//
//   lost.Set(groups, present);                 // Before asking.
//   if (lost.MayAsk(group, node, now)) ask, with lost.AllAgree(group) as LostGroup::leave
//   lost.Take(node, asked_groups, answer, now);
//
// Threads: thread-compatible. No I/O, no clock: `now` is Clock::SinceBoot().
// Limits:  an entry for each group and voter.
#pragma once

#include <absl/time/time.h>

#include <map>
#include <set>
#include <utility>
#include <vector>

#include "base/strong_id.h"
#include "proto/peer_call.pb.h"

namespace holdfast::node {

class Witnesses {
 public:
  // An answer with a different set of voters restarts the count, since some nodes are out of date.
  void Add(NodeId node, const peer_call::LeftGroup& said);
  void Remove(NodeId node) { nodes_.erase(node); }
  bool contains(NodeId node) const { return nodes_.contains(node); }
  // Whether it has all voters among `present`, and is a quorum.
  bool AreAllOf(const std::set<NodeId>& present) const;

 private:
  std::vector<NodeId> voters_;
  std::vector<NodeId> voters_outgoing_;
  std::set<NodeId> nodes_;
};

class LostLeaders {
 public:
  static constexpr absl::Duration kSilence = absl::Milliseconds(10);

  // Sets the groups without a reachable leader, and the reachable nodes. Forgets all other groups.
  void Set(std::set<GroupId> groups, std::set<NodeId> present);
  const std::set<GroupId>& groups() const { return groups_; }
  const std::set<NodeId>& present() const { return present_; }

  // False if the node has nothing to add for now. A node without an answer is asked again after
  // kSilence, since nodes detect a failure at slightly different times.
  bool MayAsk(GroupId group, NodeId node, absl::Duration now) const;
  // Whether all reachable voters have lost the leader.
  bool AllAgree(GroupId group) const;
  // `answer` is null if the call failed.
  void Take(NodeId node, const std::set<GroupId>& asked, const peer_call::DidYouSee* answer,
            absl::Duration now);

 private:
  std::set<GroupId> groups_;
  std::set<NodeId> present_;
  std::map<GroupId, Witnesses> lost_by_;
  std::map<std::pair<GroupId, NodeId>, absl::Duration> silent_since_;
};

}  // namespace holdfast::node
