// node/replication/tables/list_head_cache.h
// ListHeadCache remembers the heads of lists (table_rows.h), and which lists do not exist, so that
// a lookup costs at most one read of the store. It is bypassed from the apply of a change until its
// commit, so it never hides a committed change.
// Threads: thread-safe. Pure.
// Limits:  kHeadsMax heads, about 10 MB; cleared on overflow.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <unordered_map>

#include "base/mutex.h"
#include "base/status.h"
#include "node/replication/tables/table_rows.h"
#include "node/replication/tables/table_watchers.h"
#include "raft/storage/state_batch.h"

namespace holdfast::node {

class ListHeadCache {
 public:
  static constexpr size_t kHeadsMax = 100'000;
  using Head = std::optional<table_rows::ListHead>;  // nullopt: there is no such list.

  // `id`: a table_rows::ListId(). Errors: those of `rows`.
  absl::StatusOr<Head> Find(const std::string& id, const raft::StateReader& rows);

  // Call before a change can reach the store, and one of the others when readers see it.
  void Suspend();
  void OnChanged(const TouchedTables& touched);
  void OnReset();

 private:
  Mutex mutex_;
  std::unordered_map<std::string, Head> heads_ ABSL_GUARDED_BY(mutex_);
  bool suspended_ ABSL_GUARDED_BY(mutex_) = false;
  // A read that overlaps a change may return the old head, and must not be cached.
  uint64_t changes_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace holdfast::node
