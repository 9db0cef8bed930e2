#include "node/replication/tables/table_watchers.h"

#include <cstdint>
#include <utility>

#include "base/check.h"
#include "base/mutex.h"

namespace holdfast::node {
namespace {

absl::Status AddRowsOfList(const TableReader& reader, std::string_view table,
                           const std::string& list, TableUpdate& update) {
  return reader.ForEachRow(table, list, [&](const TableRow& row) {
    update.rows.push_back({list, row.key, row.value, row.version});
    return absl::OkStatus();
  });
}

TableUpdate ReadWholeTable(const TableReader& reader, std::string_view table) {
  while (true) {
    TableUpdate update;
    update.reset = true;
    const absl::Status read = reader.ForEachList(table, [&](const TableList& list) {
      return AddRowsOfList(reader, table, list.name, update);
    });
    if (read.ok()) return update;
    // The apply context waits for the registry after its next commit, so this ends.
    HOLDFAST_CHECK(absl::IsAborted(read)) << "table " << table << ": " << read;
  }
}

absl::StatusOr<TableUpdate> ReadTouchedRows(const TableReader& reader, std::string_view table,
                                            const std::map<std::string, TouchedList>& lists) {
  TableUpdate update;
  for (const auto& [list, touched] : lists) {
    if (touched.replaced) {
      update.cleared_lists.push_back(list);
      HOLDFAST_RETURN_IF_ERROR(AddRowsOfList(reader, table, list, update));
      continue;
    }
    for (const std::string& key : touched.keys) {
      HOLDFAST_ASSIGN_OR_RETURN(TableLookup found, reader.Find(table, list, key));
      TableUpdate::Row row{list, key, std::nullopt};
      if (found.row) {
        row.value = std::move(found.row->value);
        row.version = found.row->version;
      }
      update.rows.push_back(std::move(row));
    }
  }
  return update;
}

}  // namespace

// The mutex is held while rows are read, so that a new listener misses no change. Only the start
// and the end of a watch compete with the apply context for it.
struct TableWatchers::Registry {
  struct Entry {
    std::string table;
    TableListener listener;
  };

  Mutex mutex;
  std::map<uint64_t, Entry> entries ABSL_GUARDED_BY(mutex);
  uint64_t next_id ABSL_GUARDED_BY(mutex) = 0;
};

TableWatchers::TableWatchers(const TableReader& reader)
    : reader_(reader), registry_(std::make_shared<Registry>()) {}

TableWatch TableWatchers::Add(std::string_view table, TableListener listener) {
  uint64_t id = 0;
  {
    MutexLock lock(registry_->mutex);
    listener(ReadWholeTable(reader_, table));
    id = registry_->next_id++;
    registry_->entries[id] = {std::string(table), std::move(listener)};
  }
  return TableWatch(registry_.get(), [registry = registry_, id](void*) {
    MutexLock lock(registry->mutex);
    registry->entries.erase(id);
  });
}

void TableWatchers::OnChanged(const TouchedTables& touched) {
  MutexLock lock(registry_->mutex);
  for (const auto& [id, entry] : registry_->entries) {
    const auto lists = touched.find(entry.table);
    if (lists == touched.end()) continue;
    const absl::StatusOr<TableUpdate> update = ReadTouchedRows(reader_, entry.table, lists->second);
    HOLDFAST_CHECK(update.ok()) << "table " << entry.table << ": " << update.status();
    entry.listener(*update);
  }
}

void TableWatchers::OnReset() {
  MutexLock lock(registry_->mutex);
  for (const auto& [id, entry] : registry_->entries) {
    entry.listener(ReadWholeTable(reader_, entry.table));
  }
}

}  // namespace holdfast::node
