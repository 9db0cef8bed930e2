#include "node/runtime/cluster/replication_faults.h"

#include <algorithm>

#include "base/text.h"

namespace holdfast::node {
namespace {

bool ReportsStalledVoter(const peer_call::Beat& leader, NodeId node) {
  for (const peer_call::LedGroup& group : leader.groups()) {
    for (const peer_call::Member& member : group.members()) {
      if (member.node_id() == node.value() && member.stalled() && !member.learner()) return true;
    }
  }
  return false;
}

// A leader that is not ready may be the cause itself.
bool AllLeadersReportStall(NodeId node, const CurrentBeats& beats) {
  bool any = false;
  for (const auto& [leader, beat] : beats) {
    if (beat->groups().empty() || !beat->ready()) continue;
    if (!ReportsStalledVoter(*beat, node)) return false;
    any = true;
  }
  return any;
}

}  // namespace

CurrentBeats BeatsSince(const std::map<NodeId, HeardBeat>& heard, const std::vector<NodeId>& nodes,
                        absl::Duration since) {
  CurrentBeats beats;
  for (const NodeId node : nodes) {
    const auto last = heard.find(node);
    if (last != heard.end() && last->second.heard > since) beats[node] = &last->second.beat;
  }
  return beats;
}

std::set<NodeId> StalledNodes(const std::vector<raft::GroupStatus>& groups,
                              const CurrentBeats& beats) {
  std::set<NodeId> stalled;
  for (const auto& [node, beat] : beats) {
    if (beat->fitness().cannot_replicate()) stalled.insert(node);
    for (const auto& [leader, report] : beats) {
      if (ReportsStalledVoter(*report, node)) stalled.insert(node);
    }
  }
  for (const raft::GroupStatus& group : groups) {
    for (const auto& [node, member] : group.members) {
      if (member.stalled && !member.learner && beats.contains(node)) stalled.insert(node);
    }
  }
  return stalled;
}

std::set<NodeId> DivergedFrom(NodeId node, const std::vector<NodeId>& members,
                              const CurrentBeats& beats) {
  const auto reports = [&beats](NodeId reporter, NodeId other) {
    const auto beat = beats.find(reporter);
    return beat != beats.end() &&
           std::ranges::contains(beat->second->fitness().diverged(), other.value());
  };
  std::set<NodeId> diverged;
  for (const NodeId other : members) {
    if (reports(node, other) || reports(other, node)) diverged.insert(other);
  }
  return diverged;
}

ReplicationFaults FindReplicationFaults(NodeId self, const std::vector<NodeId>& peers,
                                        const raft::ReplicationHealth& own,
                                        const std::vector<raft::GroupStatus>& groups,
                                        const CurrentBeats& others) {
  ReplicationFaults faults;
  for (const auto& [node, evidence] : own.diverged) {
    if (std::ranges::contains(peers, node)) faults.diverged[node] = evidence;
  }
  for (const NodeId node : DivergedFrom(self, peers, others)) {
    faults.diverged.try_emplace(node, format("see the log of node {}", node.value()));
  }
  const bool leaderless = std::ranges::all_of(groups, [&faults](const raft::GroupStatus& group) {
    return group.leader == NodeId{} || faults.diverged.contains(group.leader);
  });
  if (!faults.diverged.empty() && leaderless) {
    faults.outvoted_by = faults.diverged.begin()->first;
  } else if (own.resigned) {
    faults.refusal = "this node cannot commit mail";
  } else if (std::ranges::none_of(groups, &raft::GroupStatus::leading) &&
             AllLeadersReportStall(self, others)) {
    faults.refusal = "replication to this node is stalled";
  }
  return faults;
}

}  // namespace holdfast::node
