// node/replication/tables/table_load.h
// TableLoad replaces any number of lists of any size. It writes their rows in batches under a new
// generation, which no reader sees, and Commit() switches each list to it atomically.
//
//   TableLoad load(tables);
//   for (...) HOLDFAST_RETURN_IF_ERROR(load.Put("recipients", domain, local_part, ""));
//   HOLDFAST_RETURN_IF_ERROR(load.Commit(TableAudit{actor, "recipients load", reason, detail}));
//
// - Lists that the load does not name stay as they are. Rows may come in any order, and the last
//   value of a key counts. Rows sorted by list load fastest.
// - Before the commit nothing changes. After it all lists are switched, kTableSwitchListsMax in
//   one command, even if this node fails: the control group's leader completes the switch.
// - Concurrent loads never mix. The one that switches a list last wins, also over Write().
// - Commands are retried across leader changes, and are applied once.
// - The leader removes replaced rows, and the rows of a load that was destroyed without a commit
//   or that has written nothing for TableStore::Options::load_idle_max.
//
// Threads:  thread-compatible. Calls block, so use a gRPC thread.
// Lifetime: the store outlives it.
// Errors:   as TableStore::Write(). The first error is final: all later calls return it. Only
//           kDeadlineExceeded from Commit() leaves it open whether the lists are replaced.
//           kResourceExhausted: too many loads are in progress, or the disk is almost full.
// Limits:   one batch in memory. Each command may take `patience`.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <optional>
#include <string_view>

#include "base/status.h"
#include "node/replication/tables/table_batch.h"
#include "node/replication/tables/table_store.h"

namespace holdfast::node {

class TableLoad {
 public:
  explicit TableLoad(TableStore& store, absl::Duration patience = absl::Seconds(30))
      : store_(store), patience_(patience) {}
  // Abandons the load unless it was committed. Does not wait.
  ~TableLoad();
  TableLoad(const TableLoad&) = delete;
  TableLoad& operator=(const TableLoad&) = delete;

  absl::Status Put(std::string_view table, std::string_view list, std::string_view key,
                   std::string_view value);
  // Names a list, so that it is replaced even if the load has no rows for it.
  absl::Status AddList(std::string_view table, std::string_view list);
  // Returns when all lists are switched, normally on this node too. Call it once.
  absl::Status Commit(const std::optional<TableAudit>& audit);

 private:
  absl::Status Flush();
  absl::Status Stage();
  absl::Status Switch();

  TableStore& store_;
  const absl::Duration patience_;
  TableBatch batch_;
  uint64_t generation_ = 0;  // 0: not begun.
  uint64_t batches_ = 0;
  bool committed_ = false;
  absl::Status status_;
};

}  // namespace holdfast::node
