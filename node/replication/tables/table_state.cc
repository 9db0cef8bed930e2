#include "node/replication/tables/table_state.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "node/replication/tables/table_batch.h"
#include "proto/command.pb.h"

namespace holdfast::node {
namespace {

using command::ChangeTables;
using command::TableListChange;

// Starting a scan costs about as much as removing this many rows.
constexpr size_t kRowsPerScan = 10;
constexpr size_t kRequestIdBytes = 8;

struct UnusedRange {
  uint64_t first = 0;
  uint64_t next = 0;
};

UnusedRange ReadUnusedRange(const ControlTables& rows) {
  const std::optional<std::string> stored = rows.Get(table_rows::kUnusedRangeKey);
  if (!stored) return {};
  RowReader in(*stored);
  return {in.Number(), in.Number()};
}

void PutUnusedRange(ControlTables& rows, const UnusedRange& range) {
  rows.Put(table_rows::kUnusedRangeKey, RowWriter().Number(range.first).Number(range.next).row());
}

TableState::Load DecodeLoad(std::string_view stored) {
  RowReader in(stored);
  return {in.Number(), static_cast<TableState::Phase>(in.Number()), in.Number(), in.Text()};
}

std::vector<TableState::Load> ReadLoads(const ControlTables& rows) {
  std::vector<TableState::Load> loads;
  rows.Scan(table_rows::kLoadPrefix, {}, [&loads](std::string_view, std::string_view stored) {
    loads.push_back(DecodeLoad(stored));
    return true;
  });
  return loads;
}

std::string IdOf(const TableListChange& list) {
  return table_rows::ListId(list.table(), list.list());
}

absl::Status CheckSize(std::string_view what, size_t bytes, size_t bytes_max) {
  if (bytes <= bytes_max) return absl::OkStatus();
  return MakeStatus(absl::StatusCode::kInvalidArgument, "a {} has {} bytes; the limit is {}", what,
                    bytes, bytes_max);
}

absl::Status CheckList(const TableListChange& list, bool staged) {
  HOLDFAST_RETURN_IF_ERROR(CheckSize("table name", list.table().size(), kTableNameBytesMax));
  HOLDFAST_RETURN_IF_ERROR(CheckSize("list name", list.list().size(), kTableListNameBytesMax));
  if (list.table().empty() || list.table().contains('\0') || list.list().contains('\0')) {
    return absl::InvalidArgumentError("a table name is empty, or a name contains NUL");
  }
  if (list.drop() && (staged || list.clear() || !list.rows().empty())) {
    return absl::InvalidArgumentError("a list cannot be dropped and written at once");
  }
  for (const command::TableCondition& condition : list.conditions()) {
    HOLDFAST_RETURN_IF_ERROR(CheckSize("key", condition.key().size(), kTableKeyBytesMax));
  }
  for (const command::TableRowChange& row : list.rows()) {
    HOLDFAST_RETURN_IF_ERROR(CheckSize("key", row.key().size(), kTableKeyBytesMax));
    HOLDFAST_RETURN_IF_ERROR(CheckSize("value", row.value().size(), kTableValueBytesMax));
  }
  return absl::OkStatus();
}

absl::Status CheckLists(const ChangeTables& change) {
  size_t items = 0;
  std::string previous;
  for (const TableListChange& list : change.lists()) {
    HOLDFAST_RETURN_IF_ERROR(CheckList(list, change.step() == ChangeTables::STAGE));
    // A list that is cleared twice by one entry would get the generation that was just retired.
    std::string id = IdOf(list);
    if (id <= previous) return absl::InvalidArgumentError("the lists are not in ascending order");
    previous = std::move(id);
    items += static_cast<size_t>(std::max(1, list.rows_size() + list.conditions_size()));
  }
  if (items <= kTableBatchRowsMax) return absl::OkStatus();
  return MakeStatus(absl::StatusCode::kInvalidArgument, "a batch has {} rows; the limit is {}",
                    items, kTableBatchRowsMax);
}

absl::Status LoadIsNotOpen() {
  return absl::AbortedError(
      "the load was abandoned because it was idle for too long; nothing was changed, so repeat it");
}

}  // namespace

TableWork ReadTableWork(const ControlTables& rows) {
  const UnusedRange unused = ReadUnusedRange(rows);
  TableWork work;
  work.sweep = unused.first < unused.next;
  for (const TableState::Load& load : ReadLoads(rows)) {
    if (load.phase == TableState::Phase::kOpen) {
      work.open_loads[load.generation] = load.batches;
    } else {
      work.sweep = true;
    }
  }
  return work;
}

absl::StatusOr<bool> TableState::Apply(const ChangeTables& change, uint64_t index) {
  HOLDFAST_RETURN_IF_ERROR(CheckLists(change));
  switch (change.step()) {
    case ChangeTables::WRITE:
      return Write(change, index);
    case ChangeTables::BEGIN:
      return Begin(index);
    case ChangeTables::STAGE:
      return Stage(change, index);
    case ChangeTables::COMMIT:
      return Commit(change, index);
    case ChangeTables::SWITCH:
      return Switch(change.generation(), index);
    case ChangeTables::ABANDON:
      return Abandon(change.generation(), index);
    case ChangeTables::SWEEP:
      Sweep(index);
      return true;
    default:
      return absl::InvalidArgumentError("unknown step");
  }
}

absl::StatusOr<bool> TableState::Write(const ChangeTables& change, uint64_t index) {
  if (IsRepeat(change.request_id())) return false;
  for (const TableListChange& list : change.lists()) {
    HOLDFAST_RETURN_IF_ERROR(CheckConditions(list));
  }
  for (const TableListChange& list : change.lists()) WriteList(list, index);
  RememberRequest(change.request_id());
  return true;
}

absl::Status TableState::CheckConditions(const TableListChange& list) const {
  if (!list.has_expected_version() && list.conditions().empty()) return absl::OkStatus();
  const std::string id = IdOf(list);
  // No row has generation 0.
  const ListHead head = FindHead(table_rows::HeadKey(id)).value_or(ListHead());
  const auto holds = [&](const command::TableCondition& condition) {
    const std::optional<std::string> stored =
        rows_.Get(table_rows::RowsPrefix(head.generation, id) + condition.key());
    return condition.version() == (stored ? table_rows::VersionOf(*stored) : 0);
  };
  if ((!list.has_expected_version() || list.expected_version() == head.version) &&
      std::all_of(list.conditions().begin(), list.conditions().end(), holds)) {
    return absl::OkStatus();
  }
  return absl::AbortedError("the table was changed concurrently: review it and try again");
}

void TableState::WriteList(const TableListChange& list, uint64_t index) {
  const std::string id = IdOf(list);
  const std::string head_key = table_rows::HeadKey(id);
  std::optional<ListHead> head = FindHead(head_key);
  if (head && (list.clear() || list.drop())) {
    Retire(id, *head);
    rows_.Delete(head_key);
    Touch(id).replaced = true;
    head.reset();
  }
  const bool creates = list.clear() || std::any_of(list.rows().begin(), list.rows().end(),
                                                   [](const auto& row) { return row.has_value(); });
  if (!creates && (!head || list.rows().empty())) return;
  if (!head) head = ListHead{.generation = index};
  WriteRows(list, index, *head);
  rows_.Put(head_key, head->Encode());
  TouchedList& touched = Touch(id);
  for (const command::TableRowChange& row : list.rows()) touched.keys.insert(row.key());
}

void TableState::WriteRows(const TableListChange& list, uint64_t index, ListHead& head) {
  std::string key = table_rows::RowsPrefix(head.generation, IdOf(list));
  const size_t prefix_bytes = key.size();
  for (const command::TableRowChange& row : list.rows()) {
    key.resize(prefix_bytes);
    key += row.key();
    const bool exists = rows_.Get(key).has_value();
    if (row.has_value()) {
      rows_.Put(key, table_rows::EncodeRow(index, row.value()));
      if (!exists) ++head.rows;
    } else if (exists) {
      rows_.Delete(key);
      --head.rows;
    }
  }
  head.version = index;
}

absl::StatusOr<bool> TableState::Begin(uint64_t index) {
  if (ReadLoads(rows_).size() >= kTableLoadsMax) {
    return MakeStatus(absl::StatusCode::kResourceExhausted,
                      "{} loads are in progress, which is the limit; try again later",
                      kTableLoadsMax);
  }
  PutLoad({.generation = index});
  return true;
}

absl::StatusOr<bool> TableState::Stage(const ChangeTables& change, uint64_t index) {
  std::optional<Load> load = FindLoad(change.generation());
  if (!load || load->phase != Phase::kOpen) return LoadIsNotOpen();
  if (change.batches() <= load->batches) return false;
  if (change.batches() != load->batches + 1) {
    return absl::AbortedError("a batch of the load is missing; nothing was changed");
  }
  for (const TableListChange& list : change.lists()) {
    const std::string key = NumberedKey(table_rows::kStagedPrefix, load->generation) + IdOf(list);
    ListHead head = FindHead(key).value_or(ListHead{.generation = load->generation});
    WriteRows(list, index, head);
    rows_.Put(key, head.Encode());
  }
  ++load->batches;
  PutLoad(*load);
  return true;
}

absl::StatusOr<bool> TableState::Commit(const ChangeTables& change, uint64_t index) {
  if (IsRepeat(change.request_id())) return false;
  std::optional<Load> load = FindLoad(change.generation());
  if (load && load->phase == Phase::kCommitted) return false;
  if (!load || load->phase != Phase::kOpen) return LoadIsNotOpen();
  if (change.batches() != load->batches) {
    return absl::AbortedError("a batch of the load is missing; nothing was changed");
  }
  load->phase = Phase::kCommitted;
  Advance(*std::move(load), index);
  RememberRequest(change.request_id());
  return true;
}

absl::StatusOr<bool> TableState::Switch(uint64_t generation, uint64_t index) {
  std::optional<Load> load = FindLoad(generation);
  if (!load) return false;
  if (load->phase != Phase::kCommitted) return absl::AbortedError("the load is not committed");
  if (Advance(*std::move(load), index)) return true;
  return absl::OutOfRangeError("more lists remain to be switched");
}

bool TableState::Abandon(uint64_t generation, uint64_t index) {
  std::optional<Load> load = FindLoad(generation);
  if (!load || load->phase != Phase::kOpen) return false;
  load->phase = Phase::kAbandoned;
  Advance(*std::move(load), index);
  return true;
}

void TableState::Sweep(uint64_t index) {
  for (Load& load : ReadLoads(rows_)) {
    if (load.phase == Phase::kOpen) continue;
    Advance(std::move(load), index);
    return;
  }
  RemoveUnusedRows();
}

bool TableState::Advance(Load load, uint64_t index) {
  const std::string prefix = NumberedKey(table_rows::kStagedPrefix, load.generation);
  std::vector<std::pair<std::string, ListHead>> staged;
  bool more = false;
  rows_.Scan(prefix, prefix + load.next_list, [&](std::string_view key, std::string_view stored) {
    const std::string_view id = key.substr(prefix.size());
    more = staged.size() == kTableSwitchListsMax;
    if (more) {
      load.next_list = id;
    } else {
      staged.emplace_back(id, ListHead::Decode(stored));
    }
    return !more;
  });
  for (auto& [id, head] : staged) {
    rows_.Delete(prefix + id);
    if (load.phase == Phase::kAbandoned) {
      Retire(id, head);
      continue;
    }
    const std::string head_key = table_rows::HeadKey(id);
    if (const std::optional<ListHead> old = FindHead(head_key)) Retire(id, *old);
    head.version = index;
    rows_.Put(head_key, head.Encode());
    Touch(id).replaced = true;
  }
  if (more) {
    PutLoad(load);
  } else {
    rows_.Delete(NumberedKey(table_rows::kLoadPrefix, load.generation));
  }
  return !more;
}

void TableState::Retire(std::string_view id, const ListHead& head) {
  if (head.rows == 0) return;
  UnusedRange range = ReadUnusedRange(rows_);
  // The second text is the key at which the removal continues.
  rows_.Put(NumberedKey(table_rows::kUnusedPrefix, range.next++),
            RowWriter().Text(table_rows::RowsPrefix(head.generation, id)).Text("").row());
  PutUnusedRange(rows_, range);
}

void TableState::RemoveUnusedRows() {
  UnusedRange range = ReadUnusedRange(rows_);
  if (range.first == range.next) return;
  for (size_t cost = 0; range.first < range.next && cost < kTableSweepRowsMax;) {
    const std::string entry_key = NumberedKey(table_rows::kUnusedPrefix, range.first);
    const std::optional<std::string> entry = rows_.Get(entry_key);
    HOLDFAST_CHECK(entry.has_value()) << "entry " << range.first << " of unused rows is missing";
    RowReader in(*entry);
    const std::string prefix = in.Text();
    std::vector<std::string> keys;
    std::optional<std::string> next;
    rows_.Scan(prefix, in.Text(), [&](std::string_view key, std::string_view value) {
      if (cost >= kTableSweepRowsMax) {
        next = key;
        return false;
      }
      // The scan reads the values too, so a row counts once more for each KiB.
      cost += 1 + value.size() / 1024;
      keys.emplace_back(key);
      return true;
    });
    for (const std::string& key : keys) rows_.Delete(key);
    cost += kRowsPerScan;
    if (next) {
      rows_.Put(entry_key, RowWriter().Text(prefix).Text(*next).row());
    } else {
      rows_.Delete(entry_key);
      ++range.first;
    }
  }
  PutUnusedRange(rows_, range);
}

std::optional<TableState::ListHead> TableState::FindHead(std::string_view key) const {
  const std::optional<std::string> stored = rows_.Get(key);
  if (!stored) return std::nullopt;
  return ListHead::Decode(*stored);
}

std::optional<TableState::Load> TableState::FindLoad(uint64_t generation) const {
  const std::optional<std::string> stored =
      rows_.Get(NumberedKey(table_rows::kLoadPrefix, generation));
  if (!stored) return std::nullopt;
  return DecodeLoad(*stored);
}

void TableState::PutLoad(const Load& load) {
  rows_.Put(NumberedKey(table_rows::kLoadPrefix, load.generation),
            RowWriter()
                .Number(load.generation)
                .Number(static_cast<uint64_t>(load.phase))
                .Number(load.batches)
                .Text(load.next_list)
                .row());
}

bool TableState::IsRepeat(uint64_t request_id) const {
  if (request_id == 0) return false;
  const std::optional<std::string> stored = rows_.Get(table_rows::kRequestsKey);
  const std::string ids = stored ? RowReader(*stored).Text() : std::string();
  for (size_t at = 0; at < ids.size(); at += kRequestIdBytes) {
    if (NumberAt(std::string_view(ids).substr(at)) == request_id) return true;
  }
  return false;
}

void TableState::RememberRequest(uint64_t request_id) {
  if (request_id == 0) return;
  const std::optional<std::string> stored = rows_.Get(table_rows::kRequestsKey);
  std::string ids = stored ? RowReader(*stored).Text() : std::string();
  AppendNumber(ids, request_id);
  const size_t kept = std::min(ids.size(), kTableRequestsRemembered * kRequestIdBytes);
  rows_.Put(table_rows::kRequestsKey,
            RowWriter().Text(std::string_view(ids).substr(ids.size() - kept)).row());
}

TouchedList& TableState::Touch(std::string_view id) {
  const auto [table, list] = table_rows::SplitListId(id);
  return touched_[std::string(table)][std::string(list)];
}

}  // namespace holdfast::node
