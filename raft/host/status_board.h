// raft/host/status_board.h
// StatusBoard publishes GroupHost's latest status of each group to other threads. Private to
// raft/host.
// Threads: thread-safe.
#pragma once

#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "raft/host/group_host.h"

namespace holdfast::raft {

class StatusBoard {
 public:
  void Put(const GroupStatus& status) {
    MutexLock lock(mutex_);
    statuses_[status.group] = status;
  }
  std::optional<GroupStatus> Of(GroupId group) const {
    MutexLock lock(mutex_);
    const auto found = statuses_.find(group);
    if (found == statuses_.end()) return std::nullopt;
    return found->second;
  }
  Leadership LeadershipOf(GroupId group) const {
    MutexLock lock(mutex_);
    const auto found = statuses_.find(group);
    if (found == statuses_.end()) return {};
    return {found->second.leader, found->second.leading, found->second.handing_over};
  }
  std::vector<GroupStatus> All() const {
    MutexLock lock(mutex_);
    std::vector<GroupStatus> all;
    all.reserve(statuses_.size());
    for (const auto& [group, status] : statuses_) all.push_back(status);
    return all;
  }
  void PutHealth(ReplicationHealth health) {
    MutexLock lock(mutex_);
    health_ = std::move(health);
  }
  ReplicationHealth Health() const {
    MutexLock lock(mutex_);
    return health_;
  }

 private:
  mutable Mutex mutex_;
  std::map<GroupId, GroupStatus> statuses_ ABSL_GUARDED_BY(mutex_);
  ReplicationHealth health_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::raft
