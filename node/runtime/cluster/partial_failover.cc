#include "node/runtime/cluster/partial_failover.h"

#include "base/text.h"

namespace holdfast::node {

std::string PartialFailover::Fault(const raft::GroupStatus& group, const LeaderFaults& faults,
                                   absl::Duration now) const {
  if (faults.cannot_replicate) return "this node cannot replicate";
  if (faults.no_secrets) return "this node cannot read the cluster's secrets";
  if (!faults.outbound.lost_path.empty()) return "this node has no outbound path";
  for (const auto& [node, since] : unreachable_since_) {
    // Raft must agree: status heartbeats alone may be late behind large mail.
    const auto member = group.members.find(node);
    if (now - since < kBrokenLinkFor || member == group.members.end()) continue;
    if (!member->second.active) return format("the link with node {} is broken", node.value());
  }
  return "";
}

std::vector<FailoverMove> PartialFailover::Next(const std::vector<raft::GroupStatus>& groups,
                                                const LeaderFaults& faults, const Choose& choose,
                                                absl::Duration now) {
  std::erase_if(unreachable_since_,
                [&faults](const auto& one) { return !faults.unreachable.contains(one.first); });
  for (const NodeId node : faults.unreachable) unreachable_since_.try_emplace(node, now);
  const bool lost_path = !faults.outbound.lost_path.empty();
  const std::set<NodeId> anybody;
  std::vector<FailoverMove> moves;
  for (const raft::GroupStatus& group : groups) {
    if (!group.leading || group.handing_over) continue;
    FailoverMove move{group.group, NodeId{}, Fault(group, faults, now)};
    if (!move.reason.empty()) {
      move.target = choose(group, true, lost_path ? faults.outbound.better : anybody);
    }
    const auto better = faults.outbound.better_for.find(group.group);
    const bool blocked = better != faults.outbound.better_for.end();
    const auto last = undelivered_at_.find(group.group);
    const bool may_lend = last == undelivered_at_.end() || now - last->second >= kLendInterval;
    if (move.target == NodeId{} && blocked && may_lend) {
      move.target = choose(group, false, better->second);
      move.reason = "it has mail for a next hop that this node cannot reach";
    }
    if (move.target == NodeId{}) continue;
    if (faults.no_secrets || lost_path || blocked) undelivered_at_[group.group] = now;
    moves.push_back(std::move(move));
  }
  return moves;
}

std::vector<GroupId> PartialFailover::NoteDeparted(const std::vector<raft::GroupStatus>& groups,
                                                   const LeaderFaults& faults, absl::Duration now) {
  std::vector<GroupId> departed;
  for (const raft::GroupStatus& group : groups) {
    if (group.leading || !faults.outbound.better_for.contains(group.group)) continue;
    undelivered_at_[group.group] = now;
    departed.push_back(group.group);
  }
  return departed;
}

bool PartialFailover::WantsRetry(GroupId group, absl::Duration now) const {
  const auto found = undelivered_at_.find(group);
  return found != undelivered_at_.end() && now - found->second < absl::Minutes(1);
}

}  // namespace holdfast::node
