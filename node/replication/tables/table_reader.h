// node/replication/tables/table_reader.h
// TableReader reads this node's copy of the replicated tables (table_store.h).
//
// A *table* holds *lists*, and a list holds *rows*: keys with values, sorted by key. The list is
// the unit that is counted and replaced atomically: the table "recipients" has one list for each
// domain. A table that needs no such units keeps its rows in the list with the empty name. Tables
// are not declared, and a list exists from its first write until it is dropped, even when empty.
//
// Each call sees one moment of a list: never a part of a load, and never a mix of two loads.
//
// Threads:  thread-safe. Calls may read the disk, so io threads and the timers context use
//           TableStore::Read().
// Lifetime: the store outlives it.
// Errors:   kDataLoss: a damaged row. Absence is no error.
// Limits:   a page has at most kTablePageRowsMax rows and about kTablePageBytesMax bytes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/status.h"
#include "raft/storage/state_batch.h"

namespace holdfast::node {

inline constexpr size_t kTablePageRowsMax = 10'000;
inline constexpr size_t kTablePageBytesMax = 512 << 10;

struct TableRow {
  std::string key;
  std::string value;
  // The log index of the entry that wrote the row; never 0. See TableBatch::Expect().
  uint64_t version = 0;

  bool operator==(const TableRow&) const = default;
};

struct TableList {
  std::string table;
  std::string name;
  uint64_t rows = 0;
  // The log index of the entry that last changed or replaced the list; never 0.
  uint64_t version = 0;
  // Changes when the list is replaced as a whole.
  uint64_t generation = 0;
};

struct TableLookup {
  std::optional<TableList> list;  // nullopt: there is no such list.
  std::optional<TableRow> row;
};

struct TableScan {
  std::string prefix = {};  // Only keys that begin with it.
  std::string from = {};    // Only keys from this one on: TablePage::next of the previous page.
  size_t rows_max = kTablePageRowsMax;
};

struct TablePage {
  std::optional<TableList> list;  // nullopt: there is no such list.
  std::vector<TableRow> rows;
  std::optional<std::string> next;  // nullopt: this is the last page.
};

class ListHeadCache;

class TableReader {
 public:
  // `rows`: the committed rows of the control group. `heads` outlives this object.
  TableReader(std::unique_ptr<raft::StateReader> rows, ListHeadCache& heads)
      : rows_(std::move(rows)), heads_(heads) {}

  absl::StatusOr<TableLookup> Find(std::string_view table, std::string_view list,
                                   std::string_view key) const;
  absl::StatusOr<std::optional<TableList>> FindList(std::string_view table,
                                                    std::string_view list) const;
  // Usually answers from memory.
  absl::StatusOr<bool> HasList(std::string_view table, std::string_view list) const;
  absl::StatusOr<TablePage> Scan(std::string_view table, std::string_view list,
                                 const TableScan& scan) const;

  // The next two read page by page, so `visit` may block. They stop at its first error, and
  // return it.
  // Visits all rows of a list. kAborted: the list was replaced between two pages.
  absl::Status ForEachRow(std::string_view table, std::string_view list,
                          const std::function<absl::Status(const TableRow&)>& visit) const;
  // Visits the lists of `table` by name; with an empty `table`, those of all tables.
  absl::Status ForEachList(std::string_view table,
                           const std::function<absl::Status(const TableList&)>& visit) const;

  // The control group's rows, in which the tables are stored.
  const raft::StateReader& stored() const { return *rows_; }

 private:
  // Reads rows of `list`'s generation, which may have been replaced and partly removed.
  absl::StatusOr<TablePage> ReadPage(const TableList& list, const TableScan& scan) const;
  absl::StatusOr<bool> IsInUse(const TableList& list) const;

  const std::unique_ptr<raft::StateReader> rows_;
  ListHeadCache& heads_;
};

}  // namespace holdfast::node
