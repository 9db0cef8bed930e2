#include "node/replication/tables/list_head_cache.h"

namespace holdfast::node {

absl::StatusOr<ListHeadCache::Head> ListHeadCache::Find(const std::string& id,
                                                        const raft::StateReader& rows) {
  uint64_t changes_before = 0;
  {
    MutexLock lock(mutex_);
    const auto found = heads_.find(id);
    if (found != heads_.end() && !suspended_) return found->second;
    changes_before = changes_;
  }
  HOLDFAST_ASSIGN_OR_RETURN(const std::optional<std::string> stored,
                            rows.Get(table_rows::HeadKey(id)));
  Head head;
  if (stored) head = table_rows::ListHead::Decode(*stored);
  MutexLock lock(mutex_);
  if (heads_.size() >= kHeadsMax) heads_.clear();
  if (changes_ == changes_before) heads_.emplace(id, head);
  return head;
}

void ListHeadCache::Suspend() {
  MutexLock lock(mutex_);
  suspended_ = true;
}

void ListHeadCache::OnChanged(const TouchedTables& touched) {
  MutexLock lock(mutex_);
  for (const auto& [table, lists] : touched) {
    for (const auto& list : lists) heads_.erase(table_rows::ListId(table, list.first));
  }
  ++changes_;
  suspended_ = false;
}

void ListHeadCache::OnReset() {
  MutexLock lock(mutex_);
  heads_.clear();
  ++changes_;
  suspended_ = false;
}

}  // namespace holdfast::node
