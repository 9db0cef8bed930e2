// node/runtime/cluster/transfer_grace.h
// TransferGrace tells a leadership transfer from a loss of quorum. If all queue groups move at
// once, none has a leader for a round trip, and mail should wait for the new one. A transfer raises
// the term; a node without a quorum keeps its term, because its pre-votes fail.
// Threads: thread-compatible. Pure; times are Clock::SinceBoot(). Keeps no reference to arguments.
#pragma once

#include <absl/time/time.h>

#include <optional>
#include <vector>

#include "base/strong_id.h"
#include "node/replication/groups/leader_table.h"
#include "raft/host/group_host.h"

namespace holdfast::node {

class TransferGrace {
 public:
  static constexpr absl::Duration kPeriod = absl::Seconds(2);

  // Call at every tick. Returns the group for LeaderTable::SetFallback(): one that has a leader,
  // or else the last such group while it is electing the next one, for at most kPeriod.
  std::optional<GroupId> Update(const std::vector<raft::GroupStatus>& groups,
                                const LeaderTable& leaders, absl::Duration now);

 private:
  bool IsElecting(const raft::GroupStatus& group) const;

  // The group that had a leader last, in which term, and when.
  std::optional<GroupId> group_;
  raft::Term term_ = 0;
  absl::Duration led_at_;
};

}  // namespace holdfast::node
