// node/replication/groups/fresh_rows.h
// FreshRows makes sure that this node's rows of queue groups show everything that was committed
// when it was asked, though others lead them: it asks each leader for a read index and waits until
// that is applied here (ReadIndex, Raft thesis 6.4). Without it a node that just came back, or is
// cut off, would show an operator, and act on, the queue of a while ago.
//
//   for (const LateGroup& late : fresh.Wait(groups, absl::Seconds(2))) ... say so, or refuse ...
//
// Threads:  Wait() blocks its thread, at most for the timeout; from any. While four wait already,
//           another waits for a quarter of a second at most: that is long where all is well.
// Lifetime: what Parts refers to outlives Wait(). Answers may come later, and touch nothing of it.
// Limits:   two open questions to others for each group and wait; where this node leads without a
//           majority, ten reads of its host. A leader that is silent for half a second
//           is asked again, or whoever leads by then; who refuses or is missing, after 50 ms.
#pragma once

#include <absl/time/time.h>

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/status.h"
#include "base/strong_id.h"
#include "node/replication/groups/groups.h"
#include "node/replication/peers/peers.h"
#include "proto/peer_call.pb.h"
#include "raft/host/group_host.h"

namespace holdfast::node {

struct LateGroup {
  GroupId group;
  std::string reason;  // For people: "nobody leads it".
};

class FreshRows {
 public:
  struct Parts {
    Groups& groups;
    Peers& peers;
    const Clock& clock;
    NodeId self;
  };

  explicit FreshRows(const Parts& parts) : parts_(parts) {}

  // The groups of `groups` that may still lack something, in their order. Empty: all are fresh.
  std::vector<LateGroup> Wait(const std::vector<GroupId>& groups, absl::Duration timeout) const;

  // Asks the group's leader once for a read index, without blocking. `set` runs on any thread, or
  // inside the call.
  using PointOrWhy = absl::StatusOr<raft::LogIndex>;
  void Ask(GroupId group, absl::Duration timeout, std::function<void(PointOrWhy)> set) const;

 private:
  class Points;

  // Of each group, in the order of `groups`: asks until there are all, or no time is left.
  std::vector<PointOrWhy> FindPoints(const std::vector<GroupId>& groups,
                                     absl::Duration until) const;

  const Parts parts_;
  // How many wait now; shared by copies.
  std::shared_ptr<std::atomic<int>> waiting_ = std::make_shared<std::atomic<int>>(0);
};

// Answers another node's question, of a group that is led here.
void AnswerReadPoint(Groups& groups, GroupId group,
                     std::function<void(absl::StatusOr<peer_call::Answer>)> reply);

}  // namespace holdfast::node
