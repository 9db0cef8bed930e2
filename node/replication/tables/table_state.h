// node/replication/tables/table_state.h
// TableState applies ChangeTables commands (proto/command.proto) to the control group's rows
// (table_rows.h). Equal histories give equal rows, and a refused command changes nothing.
//
// A list's head names the generation whose rows readers see. A generation is the log index of the
// entry that began it, so it is never reused, and a delayed command cannot reach another load. A
// load is open, then committed or abandoned; it ends when each of its lists has been switched or
// queued for removal.
//
// Threads: owned by the apply context. Pure.
// Errors:  the verdicts of Apply(): kInvalidArgument: a limit of table_batch.h. kAborted: a
//          condition failed, or the load is not open. kResourceExhausted: kTableLoadsMax.
//          kOutOfRange: a SWITCH has switched some lists, and more remain.
// Limits:  the cost of a command depends only on its own size and on the constants below.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "base/status.h"
#include "node/replication/control/control_tables.h"
#include "node/replication/tables/table_rows.h"
#include "node/replication/tables/table_watchers.h"

namespace holdfast::command {
class ChangeTables;
class TableListChange;
}  // namespace holdfast::command

namespace holdfast::node {

// Replicated behaviour: a change needs a new feature level.
inline constexpr size_t kTableLoadsMax = 64;
inline constexpr size_t kTableSwitchListsMax = 1000;
inline constexpr size_t kTableSweepRowsMax = 4000;
inline constexpr size_t kTableRequestsRemembered = 512;

// What the control group's leader has to do.
struct TableWork {
  bool sweep = false;
  std::map<uint64_t, uint64_t> open_loads;  // The number of batches, by generation.
};
TableWork ReadTableWork(const ControlTables& rows);

class TableState {
 public:
  // What readers will see changed is added to `touched`.
  TableState(ControlTables& rows, TouchedTables& touched) : rows_(rows), touched_(touched) {}

  // False: the command repeats an earlier one, and changed nothing.
  absl::StatusOr<bool> Apply(const command::ChangeTables& change, uint64_t index);

  enum class Phase : uint64_t { kOpen = 0, kCommitted = 1, kAbandoned = 2 };
  struct Load {
    uint64_t generation = 0;
    Phase phase = Phase::kOpen;
    uint64_t batches = 0;
    // The staged lists before this one are done. Scans start here to avoid RocksDB's tombstones.
    std::string next_list = {};
  };

 private:
  using ListHead = table_rows::ListHead;

  absl::StatusOr<bool> Write(const command::ChangeTables& change, uint64_t index);
  absl::Status CheckConditions(const command::TableListChange& list) const;
  void WriteList(const command::TableListChange& list, uint64_t index);
  void WriteRows(const command::TableListChange& list, uint64_t index, ListHead& head);

  absl::StatusOr<bool> Begin(uint64_t index);
  absl::StatusOr<bool> Stage(const command::ChangeTables& change, uint64_t index);
  absl::StatusOr<bool> Commit(const command::ChangeTables& change, uint64_t index);
  absl::StatusOr<bool> Switch(uint64_t generation, uint64_t index);
  bool Abandon(uint64_t generation, uint64_t index);
  void Sweep(uint64_t index);
  // Switches or discards some lists of a load that is no longer open. True: the load has ended.
  bool Advance(Load load, uint64_t index);

  // Queues the rows of a list for removal.
  void Retire(std::string_view id, const ListHead& head);
  void RemoveUnusedRows();

  std::optional<ListHead> FindHead(std::string_view key) const;
  std::optional<Load> FindLoad(uint64_t generation) const;
  void PutLoad(const Load& load);
  bool IsRepeat(uint64_t request_id) const;
  void RememberRequest(uint64_t request_id);
  TouchedList& Touch(std::string_view id);

  ControlTables& rows_;
  TouchedTables& touched_;
};

}  // namespace holdfast::node
