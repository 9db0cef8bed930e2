// node/admin/services/table_backup.h
// The replicated tables in backups. All tables are included, except those of kRuntimeTablePrefix.
//
// A restore replaces each named list of the backup, such as the recipients of a domain. The rows of
// a table's unnamed list, such as the hosted domains, are added to those that the cluster has. What
// the backup does not name stays. Changing an existing list or row needs `force`.
//
// Threads: any that may block.
// Errors:  as TableLoad. kAborted from SendBackupRows(): a load replaced the list that it was
//          reading. kFailedPrecondition: `force` is needed. kInvalidArgument: malformed rows.
// Limits:  one chunk of rows in memory.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "base/status.h"
#include "node/config/settings.h"
#include "node/replication/tables/table_load.h"
#include "node/replication/tables/table_store.h"
#include "proto/backup.pb.h"

namespace holdfast::node {

// Fills in `backup->tables`.
absl::Status ListBackupTables(const TableReader& reader, admin::Backup* backup);
// Calls `send` with each serialized BackupRows, which is never empty.
absl::Status SendBackupRows(const TableReader& reader,
                            const std::function<absl::Status(std::string rows)>& send);

class TableRestore {
 public:
  struct Options {
    bool force = false;
    bool dry_run = false;
    // The policy that will be in effect. Hosted domains that conflict with it are refused.
    // Null: they are not checked.
    const PolicySettings* policy = nullptr;
  };

  // Adds the sizes of the tables, and what is replaced, to `summary`, which outlives it.
  TableRestore(TableStore& store, const Options& options, admin::BackupRestoreResponse* summary)
      : store_(store), options_(options), summary_(summary), load_(store) {}

  // Stages a serialized BackupRows. Nothing is visible before Commit().
  absl::Status Add(const std::string& rows);
  // Call after the last Add().
  absl::Status Finish();
  // Does nothing if the cluster already has all rows.
  absl::Status Commit(const TableAudit& audit);

 private:
  struct List {
    std::string table;
    std::string name;
    std::optional<TableList> existing;
    uint64_t rows = 0;
    uint64_t new_domains = 0;
    bool conflicts = false;
  };

  absl::Status BeginList(const admin::BackupList& list);
  absl::Status AddRow(std::string_view key, std::string_view value);
  absl::Status CheckHostedDomain(std::string_view key, std::string_view value);
  absl::Status EndList();
  absl::Status NoteConflict();

  TableStore& store_;
  const Options options_;
  admin::BackupRestoreResponse* const summary_;
  TableLoad load_;
  std::optional<List> list_;
  uint64_t conflicts_ = 0;
  bool changes_ = false;
};

}  // namespace holdfast::node
