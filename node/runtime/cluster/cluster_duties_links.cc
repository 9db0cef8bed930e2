// The part of ClusterDuties that finds broken links between nodes, and the routes around them.
#include <algorithm>
#include <utility>

#include "base/text.h"
#include "node/runtime/cluster/cluster_duties.h"
#include "node/runtime/cluster/member_answers.h"

namespace holdfast::node {

std::set<NodeId> ClusterDuties::FindUnreachable(const std::vector<raft::GroupStatus>& groups,
                                                absl::Duration now) {
  const std::map<NodeId, BrokenLink> before = std::exchange(
      broken_links_, FindBrokenLinks(options_.self, parts_.peers.peers(),
                                     parts_.peers.beats().All(), started_since_boot_, now));
  std::set<NodeId> unreachable;
  for (const raft::GroupStatus& group : groups) {
    if (group.group != kControlGroup) continue;
    for (const NodeId voter : group.voters) {
      // Twice in a row: a node that has just started connects to one peer before the other.
      if (before.contains(voter) && broken_links_.contains(voter)) unreachable.insert(voter);
    }
  }
  return unreachable;
}

bool ClusterDuties::IsReportedUnreachable(NodeId node) const {
  return std::ranges::any_of(parts_.peers.peers(), [this, node](NodeId reporter) {
    const std::optional<HeardBeat> heard = HeardLately(reporter);
    return heard && std::ranges::contains(heard->beat.fitness().unreachable(), node.value());
  });
}

void ClusterDuties::FollowDetours(const std::set<NodeId>& unreachable, absl::Duration now) {
  std::map<GroupId, NodeId> via;
  for (const auto& [group, way] :
       FindIndirectLeaders(unreachable, parts_.peers.beats().All(), now)) {
    if (group != kControlGroup) via[group] = way.via;
  }
  indirect_group_ = via.empty() ? std::nullopt : std::optional(via.begin()->first);
  parts_.router.SetDetours(std::move(via));
}

bool ClusterDuties::BridgesBrokenLink() const {
  if (MutexLock lock(mutex_); !unreachable_.empty()) return false;
  return !IsReportedUnreachable(options_.self) &&
         std::ranges::any_of(parts_.peers.peers(),
                             [this](NodeId peer) { return IsReportedUnreachable(peer); });
}

bool ClusterDuties::PlaceControlGroup(const std::vector<raft::GroupStatus>& groups,
                                      absl::Duration now) {
  const auto control = std::ranges::find(groups, kControlGroup, &raft::GroupStatus::group);
  if (control == groups.end() || !control->leading || control->handing_over) return false;
  if (BridgesBrokenLink()) return true;
  std::set<NodeId> unreachable;
  {
    MutexLock lock(mutex_);
    unreachable = unreachable_;
  }
  for (const auto& [node, member] : control->members) {
    // Raft must agree: status heartbeats alone may be late behind large mail.
    if (member.active || !unreachable.contains(node)) continue;
    const NodeId target = FullyConnectedFollower(*control);
    if (target == NodeId{}) return false;
    HandOver(kControlGroup, target, format("the link with node {} is broken", node.value()));
    MutexLock lock(mutex_);
    placement_.OnMoved(kControlGroup, now);
    return true;
  }
  return false;
}

NodeId ClusterDuties::FullyConnectedFollower(const raft::GroupStatus& group) const {
  const std::set<NodeId> removed = RemovedNodes(nodes());
  NodeId found;
  for (const auto& [node, member] : group.members) {
    const std::optional<HeardBeat> heard = HeardLately(node);
    if (!heard || !Answers(member) || member.learner || member.stalled || removed.contains(node))
      continue;
    const peer_call::Beat& beat = heard->beat;
    const peer_call::Fitness& fitness = beat.fitness();
    if (!fitness.unreachable().empty() || broken_links_.contains(node) ||
        IsReportedUnreachable(node))
      continue;
    // These would hand the group back.
    if (beat.draining() || fitness.clock_off() || fitness.cannot_replicate()) continue;
    if (!beat.store_only()) return node;
    if (options_.mutation != NodeMutation::kControlNotBridged) found = node;
  }
  return found;
}

}  // namespace holdfast::node
