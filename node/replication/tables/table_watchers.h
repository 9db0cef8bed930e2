// node/replication/tables/table_watchers.h
// Change notification for tables that are small enough to be cached in memory. See
// TableStore::Watch().
// Threads: TableWatchers is thread-safe, and calls one listener at a time.
// Errors:  a row that cannot be read ends the process, because the cache would be wrong.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "node/replication/tables/table_reader.h"

namespace holdfast::node {

// What a cache of one table must do to be current, in this order.
struct TableUpdate {
  struct Row {
    std::string list;
    std::string key;
    std::optional<std::string> value;  // nullopt: the row was deleted.
    uint64_t version = 0;              // 0 if it was deleted.
  };

  // Forget the whole table: this is the first update, or a snapshot was installed.
  bool reset = false;
  // Forget the rows of these lists, which were replaced or dropped.
  std::vector<std::string> cleared_lists;
  // Then take these: the changed rows, and all rows that replace the forgotten ones.
  std::vector<Row> rows;
};

using TableListener = std::function<void(const TableUpdate&)>;
// Destroying it ends the notifications, and waits for one that is running.
using TableWatch = std::shared_ptr<void>;

// What some commands have changed, by table and list.
struct TouchedList {
  bool replaced = false;
  std::set<std::string> keys;
};
using TouchedTables = std::map<std::string, std::map<std::string, TouchedList>, std::less<>>;

class TableWatchers {
 public:
  explicit TableWatchers(const TableReader& reader);

  TableWatch Add(std::string_view table, TableListener listener);
  // Call these when readers see the new rows.
  void OnChanged(const TouchedTables& touched);
  void OnReset();

 private:
  struct Registry;

  const TableReader& reader_;
  const std::shared_ptr<Registry> registry_;  // A TableWatch may outlive this object.
};

}  // namespace holdfast::node
