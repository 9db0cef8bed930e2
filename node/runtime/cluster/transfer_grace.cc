#include "node/runtime/cluster/transfer_grace.h"

#include <algorithm>

namespace holdfast::node {

std::optional<GroupId> TransferGrace::Update(const std::vector<raft::GroupStatus>& groups,
                                             const LeaderTable& leaders, absl::Duration now) {
  for (const raft::GroupStatus& group : groups) {
    // The table learns later than the status that this node has stepped down.
    if (group.leader == NodeId{} || !leaders.HasLeader(group.group)) continue;
    group_ = group.group;
    term_ = group.term;
    led_at_ = now;
    return group_;
  }
  const bool electing = std::ranges::any_of(groups, [this](const raft::GroupStatus& group) {
    return group.group == group_ && IsElecting(group);
  });
  if (!electing || now - led_at_ >= kPeriod) group_.reset();
  return group_;
}

bool TransferGrace::IsElecting(const raft::GroupStatus& group) const {
  if (group.role == raft::Role::kCandidate || group.role == raft::Role::kLeader) return true;
  return group.term > term_ && group.leader == NodeId{} && !group.lost_leader;
}

}  // namespace holdfast::node
