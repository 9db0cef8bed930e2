// raft/host/outbox.h
// Outbox collects the outgoing messages of all groups while the raft context runs its pending
// tasks, and then sends one batch per peer. Each frame costs a write, a read and two thread wakeups
// at the peer.
//
// An append without entries only reports the commit index. No client of the leader waits for it; it
// only delays reads at the follower, by up to a tick. It is therefore held until the peer's next
// batch or the next tick, and only the last one per group is sent. (etcd sends and acknowledges
// each at once; with small batches that was a third of all frames.)
//
// Threads:  the raft context. Limits: one held append for each group and peer.
#pragma once

#include <map>
#include <vector>

#include "base/strong_id.h"
#include "raft/core/raft_types.h"
#include "raft/transport/transport.h"

namespace holdfast::raft {

class Outbox {
 public:
  using Batches = std::map<NodeId, std::vector<GroupMessage>>;

  void Add(GroupId group, Message message);
  // Releases all held appends. Called at each tick.
  void ReleaseHeld();
  // Whether Take() would return anything.
  bool HasUpdates() const { return !now_.empty(); }
  // The batches to send now, in insertion order per peer, with held appends last.
  Batches Take();

 private:
  std::map<NodeId, std::vector<GroupMessage>> now_;
  std::map<NodeId, std::map<GroupId, Message>> held_;
};

}  // namespace holdfast::raft
