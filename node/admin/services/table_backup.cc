#include "node/admin/services/table_backup.h"

#include <tuple>
#include <utility>

#include "base/text.h"
#include "base/utf8.h"
#include "node/backup_mx/hosted/hosted_tables.h"
#include "proto/request_limits.h"

namespace holdfast::node {
namespace {

constexpr size_t kBackupRowsBytes = 256 << 10;
// Tags and lengths of a row or a list.
constexpr size_t kBackupRowOverhead = 8;
constexpr uint64_t kReplacedListsNamedMax = 20;

bool IsTableForBackup(std::string_view table) { return !table.starts_with(kRuntimeTablePrefix); }

// Lists arrive sorted by table.
admin::BackupTable& LastTable(std::string_view table,
                              google::protobuf::RepeatedPtrField<admin::BackupTable>& tables) {
  std::string name = MendUtf8(table);
  if (tables.empty() || tables.rbegin()->name() != name) tables.Add()->set_name(std::move(name));
  return *tables.rbegin();
}

absl::Status MalformedRows() {
  return absl::InvalidArgumentError("the backup's tables are malformed; nothing was changed");
}

}  // namespace

absl::Status ListBackupTables(const TableReader& reader, admin::Backup* backup) {
  return reader.ForEachList("", [backup](const TableList& list) {
    if (IsTableForBackup(list.table)) {
      admin::BackupTable& table = LastTable(list.table, *backup->mutable_tables());
      table.set_lists(table.lists() + 1);
      table.set_rows(table.rows() + list.rows);
    }
    return absl::OkStatus();
  });
}

absl::Status SendBackupRows(const TableReader& reader,
                            const std::function<absl::Status(std::string rows)>& send) {
  admin::BackupRows chunk;
  size_t bytes = 0;
  const auto flush = [&] {
    bytes = 0;
    return send(std::exchange(chunk, {}).SerializeAsString());
  };
  const auto begin = [&](const TableList& list) {
    admin::BackupList& begun = *chunk.add_lists();
    begun.set_table(list.table);
    begun.set_name(list.name);
    bytes += list.table.size() + list.name.size() + kBackupRowOverhead;
  };
  HOLDFAST_RETURN_IF_ERROR(reader.ForEachList("", [&](const TableList& list) {
    if (!IsTableForBackup(list.table)) return absl::OkStatus();
    if (bytes >= kBackupRowsBytes) HOLDFAST_RETURN_IF_ERROR(flush());
    begin(list);
    uint64_t rows = 0;
    HOLDFAST_RETURN_IF_ERROR(reader.ForEachRow(list.table, list.name, [&](const TableRow& row) {
      if (bytes >= kBackupRowsBytes) {
        HOLDFAST_RETURN_IF_ERROR(flush());
        begin(list);
      }
      chunk.mutable_lists()->rbegin()->add_keys(row.key);
      chunk.mutable_lists()->rbegin()->add_values(row.value);
      bytes += row.key.size() + row.value.size() + kBackupRowOverhead;
      ++rows;
      return absl::OkStatus();
    }));
    // A list that was dropped meanwhile must not come back empty: it would refuse all recipients.
    if (rows == 0 && list.rows > 0) chunk.mutable_lists()->RemoveLast();
    return absl::OkStatus();
  }));
  return chunk.lists().empty() ? absl::OkStatus() : flush();
}

absl::Status TableRestore::Add(const std::string& rows) {
  admin::BackupRows chunk;
  constexpr size_t kChunkValuesMax = 1'000'000;
  if (HasMoreValues(*chunk.GetDescriptor(), rows, kChunkValuesMax) ||
      !chunk.ParseFromString(rows)) {
    return MalformedRows();
  }
  for (const admin::BackupList& list : chunk.lists()) {
    if (list.keys_size() != list.values_size() || !IsTableForBackup(list.table())) {
      return MalformedRows();
    }
    if (!list_ || list_->table != list.table() || list_->name != list.name()) {
      HOLDFAST_RETURN_IF_ERROR(BeginList(list));
    }
    for (int i = 0; i < list.keys_size(); ++i) {
      HOLDFAST_RETURN_IF_ERROR(AddRow(list.keys(i), list.values(i)));
    }
  }
  return absl::OkStatus();
}

absl::Status TableRestore::BeginList(const admin::BackupList& list) {
  if (list_ && std::tie(list.table(), list.name()) < std::tie(list_->table, list_->name)) {
    return MalformedRows();
  }
  HOLDFAST_RETURN_IF_ERROR(EndList());
  HOLDFAST_ASSIGN_OR_RETURN(std::optional<TableList> existing,
                            store_.reader().FindList(list.table(), list.name()));
  changes_ |= !existing;
  list_ = List{list.table(), list.name(), std::move(existing)};
  if (options_.dry_run) return absl::OkStatus();
  HOLDFAST_RETURN_IF_ERROR(load_.AddList(list.table(), list.name()));
  if (!list.name().empty()) return absl::OkStatus();
  return store_.reader().ForEachRow(list.table(), "", [&](const TableRow& row) {
    return load_.Put(list.table(), "", row.key, row.value);
  });
}

absl::Status TableRestore::AddRow(std::string_view key, std::string_view value) {
  ++list_->rows;
  if (list_->table == kHostedDomainsTable && options_.policy != nullptr) {
    HOLDFAST_RETURN_IF_ERROR(CheckHostedDomain(key, value));
  }
  if (list_->existing && !list_->conflicts) {
    HOLDFAST_ASSIGN_OR_RETURN(const TableLookup found,
                              store_.reader().Find(list_->table, list_->name, key));
    if (!found.row && list_->name.empty()) {
      changes_ = true;
    } else if (!found.row || found.row->value != value) {
      HOLDFAST_RETURN_IF_ERROR(NoteConflict());
    }
  }
  return options_.dry_run ? absl::OkStatus() : load_.Put(list_->table, list_->name, key, value);
}

absl::Status TableRestore::CheckHostedDomain(std::string_view key, std::string_view value) {
  const HostedSettings settings = DecodeHostedSettings(std::string(value));
  if (!list_->name.empty() || settings.primary.empty()) return MalformedRows();
  if (const auto why = PolicyConflict(*options_.policy, std::string(key), settings.profile_name)) {
    return MakeStatus(absl::StatusCode::kFailedPrecondition,
                      "the backup hosts {}, but {}; nothing was changed", MendUtf8(key), *why);
  }
  HOLDFAST_ASSIGN_OR_RETURN(const TableLookup found, store_.reader().Find(list_->table, "", key));
  if (!found.row) ++list_->new_domains;
  if (list_->new_domains + (list_->existing ? list_->existing->rows : 0) > kHostedDomainsMax) {
    return MakeStatus(absl::StatusCode::kFailedPrecondition,
                      "the cluster would host more than {} domains; nothing was changed",
                      kHostedDomainsMax);
  }
  return absl::OkStatus();
}

absl::Status TableRestore::EndList() {
  if (!list_) return absl::OkStatus();
  admin::BackupTable& table = LastTable(list_->table, *summary_->mutable_tables());
  table.set_lists(table.lists() + 1);
  table.set_rows(table.rows() + list_->rows);
  const bool loses_rows =
      !list_->name.empty() && list_->existing && list_->existing->rows != list_->rows;
  return loses_rows && !list_->conflicts ? NoteConflict() : absl::OkStatus();
}

absl::Status TableRestore::NoteConflict() {
  list_->conflicts = true;
  changes_ = true;
  std::string what = MendUtf8(list_->name.empty() ? format("rows of table {}", list_->table)
                                                  : format("{} of {}", list_->table, list_->name));
  if (!options_.force) {
    return MakeStatus(absl::StatusCode::kFailedPrecondition,
                      "this cluster is not empty ({}); use --force to replace items of the same "
                      "name, and --dry-run to list them first",
                      what);
  }
  if (++conflicts_ <= kReplacedListsNamedMax) summary_->add_replaced(std::move(what));
  return absl::OkStatus();
}

absl::Status TableRestore::Finish() {
  HOLDFAST_RETURN_IF_ERROR(EndList());
  list_.reset();
  if (conflicts_ > kReplacedListsNamedMax) {
    summary_->add_replaced(format("{} more lists", conflicts_ - kReplacedListsNamedMax));
  }
  return absl::OkStatus();
}

absl::Status TableRestore::Commit(const TableAudit& audit) {
  return changes_ ? load_.Commit(audit) : absl::OkStatus();
}

}  // namespace holdfast::node
