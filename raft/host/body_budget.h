// raft/host/body_budget.h
// BodyBudget keeps replication from filling a disk. A node without room cuts each append before
// the first entry that brings a body, so it acknowledges no entry without one. Its leaders repeat
// that entry rarely, and once its message has ended, they send it with the body elided.
// Threads: thread-safe. Pure.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <map>
#include <set>

#include "base/mutex.h"
#include "raft/core/raft_types.h"

namespace holdfast::raft {

class BodyBudget {
 public:
  static constexpr absl::Duration kRepeatInterval = absl::Seconds(5);

  // Until the first call, there is no limit.
  void Set(uint64_t bytes, const std::set<NodeId>& full_peers);
  // Succeeds while anything is left, so that a large body is not refused for ever.
  bool Take(uint64_t bytes);

  // These two may shorten the message. False: drop it.
  bool Admit(Message& message);
  bool PrepareForFullPeer(GroupId group, LogIndex applied, absl::Duration now, Message& message);
  bool IsFull(NodeId peer) const;

 private:
  struct LastAppend {
    LogIndex after = 0;
    absl::Duration at = -absl::InfiniteDuration();
  };

  mutable Mutex mutex_;
  uint64_t left_ ABSL_GUARDED_BY(mutex_) = UINT64_MAX;
  std::map<NodeId, std::map<GroupId, LastAppend>> full_peers_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::raft
