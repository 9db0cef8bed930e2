// node/replication/tables/table_batch.h
// TableBatch collects changes to the replicated tables, which TableStore::Write() makes in one
// command: all of them, or none if a condition fails. It may span lists and tables.
//
//   TableBatch batch;
//   batch.Expect("runtime/primaries", "", hop, row ? row->version : 0);   // compare-and-set
//   batch.Put("runtime/primaries", "", hop, state);
//
// Within a list, conditions are checked first, then Clear() takes effect, then the rows in order.
//
// Threads: thread-compatible. Pure.
// Errors:  the Write() of a batch that breaks a limit fails with kInvalidArgument.
// Limits:  the constants below. Table and list names contain no NUL; keys and values are any bytes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "node/replication/control/audit.h"

namespace holdfast::command {
class ChangeTables;
}

namespace holdfast::node {

inline constexpr size_t kTableNameBytesMax = 64;
inline constexpr size_t kTableListNameBytesMax = 512;
inline constexpr size_t kTableKeyBytesMax = 1024;
inline constexpr size_t kTableValueBytesMax = 384 << 10;
// A batch is full() at either of these, which keeps its apply to some milliseconds. One more row
// of any size still fits into a command.
inline constexpr size_t kTableBatchRows = 2000;
inline constexpr size_t kTableBatchBytes = 256 << 10;
// A batch with more rows and conditions is refused, as is one of over 1 MiB.
inline constexpr size_t kTableBatchRowsMax = 10'000;
// Backups leave out the tables whose names begin with this: they describe the running cluster.
inline constexpr std::string_view kRuntimeTablePrefix = "runtime/";

// A line of the audit log, written by the command that makes the change.
struct TableAudit {
  std::string actor;
  std::string verb;
  std::string reason;
  std::string detail;
  std::vector<AuditObject> objects = {};
};

class TableBatch {
 public:
  // Creates the list if necessary.
  void Put(std::string_view table, std::string_view list, std::string_view key,
           std::string_view value);
  // The row and the list need not exist.
  void Delete(std::string_view table, std::string_view list, std::string_view key);
  // Empties or creates the list, at a constant cost. With Put(), it replaces a small list.
  void Clear(std::string_view table, std::string_view list);
  // Removes the list, at a constant cost. The batch must not also write rows to it.
  void Drop(std::string_view table, std::string_view list);

  // The batch fails with kAborted unless the row has this TableRow::version; 0: unless it is
  // absent. Versions are never reused, so this holds across leader changes and delayed commands.
  void Expect(std::string_view table, std::string_view list, std::string_view key,
              uint64_t version);
  // The same for TableList::version.
  void ExpectList(std::string_view table, std::string_view list, uint64_t version);

  void SetAudit(TableAudit audit) { audit_ = std::move(audit); }
  const std::optional<TableAudit>& audit() const { return audit_; }

  bool empty() const { return lists_.empty(); }
  // Write the batch now, and put further rows into another one.
  bool full() const { return items_ >= kTableBatchRows || bytes_ >= kTableBatchBytes; }

  // Moves the changes, but not the audit line, into `change`, and leaves the batch empty.
  void MoveTo(command::ChangeTables& change);

 private:
  struct ListEdits {
    bool clear = false;
    bool drop = false;
    std::optional<uint64_t> expected_version;
    std::vector<std::pair<std::string, uint64_t>> conditions;
    std::vector<std::pair<std::string, std::optional<std::string>>> rows;
  };

  // Counts one more item of `bytes` in that list.
  ListEdits& Add(std::string_view table, std::string_view list, size_t bytes);

  std::map<std::pair<std::string, std::string>, ListEdits> lists_;
  std::optional<TableAudit> audit_;
  size_t items_ = 0;
  size_t bytes_ = 0;
};

}  // namespace holdfast::node
