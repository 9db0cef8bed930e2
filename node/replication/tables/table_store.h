// node/replication/tables/table_store.h
// TableStore is a node's access to the replicated tables: large sets of rows, such as hosted
// domains and their recipients, that every node stores on disk among the control group's rows. They
// need no memory beyond the block cache, and are included in snapshots and backups.
// table_reader.h defines tables, lists and rows; docs/design/tables.md gives the reasons.
//
//   to read                       reader(); from an io thread, Read()
//   to refuse what is not there   ReadCurrent(), or CheckCurrent() for a cached table
//   to change some rows           Write() or WriteAndWait(), with a TableBatch
//   to replace large lists        TableLoad
//   to cache a small table        Watch()
//
// Threads:  thread-safe, except for the calls of the state machine at the end.
// Lifetime: everything in Parts outlives Stop().
// Errors:   of writes: kAborted: a condition failed. kInvalidArgument: see TableBatch.
//           kUnavailable: nothing happened, try again. kDeadlineExceeded: the outcome is unknown.
// Limits:   see Options.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>

#include "base/clock.h"
#include "base/context.h"
#include "base/status.h"
#include "base/strong_id.h"
#include "node/replication/control/control_tables.h"
#include "node/replication/control/feature_level.h"
#include "node/replication/groups/groups.h"
#include "node/replication/peers/peers.h"
#include "node/replication/tables/table_batch.h"
#include "node/replication/tables/table_reader.h"
#include "node/replication/tables/table_watchers.h"

namespace holdfast::node {

class ControlFreshness;

class TableStore {
 public:
  struct Parts {
    Groups& groups;
    Peers& peers;
    const Clock& clock;
    NodeId self;
    // Differs for each node and start. Request ids are derived from it.
    uint64_t seed = 0;
    // Whether this node's clock may stamp an audit line, and its disk may take more of a load.
    std::function<absl::Status()> may_stamp = [] { return absl::OkStatus(); };
    std::function<absl::Status()> may_grow = [] { return absl::OkStatus(); };
    // Where Read() runs its jobs. Null: on a thread that starts with the first job.
    Context* reads = nullptr;
  };
  struct Options {
    // Jobs that may wait in Read(), and as many in ReadCurrent().
    size_t reads_max = 10'000;
    // How long ReadCurrent() waits for the leader's confirmation and for this node to catch up.
    absl::Duration confirm_timeout = absl::Seconds(2);
    // How old a confirmation may be for CheckCurrent().
    absl::Duration staleness_max = absl::Seconds(3);
    // The leader abandons a load that has written nothing for this long.
    absl::Duration load_idle_max = absl::Minutes(10);
  };

  TableStore(Parts parts, const Options& options);
  ~TableStore();

  const TableReader& reader() const;

  // Calls `job` exactly once: with OK on the reading thread, where it may use reader() and should
  // be brief, or with an error on any thread, also inside the call. kResourceExhausted: too many
  // jobs wait. kUnavailable: the node is stopping.
  using ReadJob = std::function<void(const absl::Status&)>;
  void Read(ReadJob job);
  // Read(), after this node has applied every change that was committed before the call. Use it
  // before a permanent refusal that rests on the absence of a row. Concurrent calls share one
  // request to the leader. kUnavailable: this node may be behind the control log.
  void ReadCurrent(ReadJob job);
  // Answers from memory, on any thread. OK: the rows and the watchers' caches lack no change that
  // is older than `staleness_max`. kUnavailable, with the reason: this node may be behind the
  // control log. While this node has no list at all, it only checks its own replica's status.
  absl::Status CheckCurrent() const;
  // It serves all of the control group's state, not only the tables.
  ControlFreshness& freshness();

  // Calls `listener` with the whole table before it returns, and then on the apply context after
  // each change, so the listener must be quick. It must not add or end a watch.
  [[nodiscard]] TableWatch Watch(std::string_view table, TableListener listener);

  // Proposes the batch once, from any node. `done` is called exactly once, on any thread or inside
  // the call, with the version of the written rows. This node's rows may show them a moment later.
  using WriteDone = std::function<void(const absl::StatusOr<uint64_t>& version)>;
  void Write(TableBatch batch, WriteDone done);
  // Blocks. Retries across leader changes until the deadline; the batch is applied at most once.
  // Then waits briefly until this node's rows show the change.
  absl::Status WriteAndWait(TableBatch batch, absl::Time deadline);

  // Whether this node leads the control group: for duties that only one node should perform.
  bool leads() const;

  // For TableLoad and the simulation: proposes any step, with an optional audit line.
  void Propose(command::ChangeTables change, const std::optional<TableAudit>& audit,
               raft::ProposeCallback done);
  raft::ProposeResult ProposeWithRetries(command::ChangeTables change,
                                         const std::optional<TableAudit>& audit,
                                         absl::Duration patience);

  // Call in the timers context.
  void Tick();
  // Answers all waiting jobs, and refuses further ones.
  void Stop();

  // For the control group's state machine, on the apply context. Apply() returns the verdict: true
  // if the command took effect, false if it repeats one that did.
  absl::StatusOr<bool> Apply(const command::ChangeTables& change, uint64_t index,
                             ControlTables& rows);
  void OnCommitted(raft::LogIndex last, const ControlTables& rows);
  // At startup (`last` is 0), and after a snapshot.
  void OnAllRows(raft::LogIndex last, const ControlTables& rows);

 private:
  struct Impl;
  const std::unique_ptr<Impl> impl_;
};

}  // namespace holdfast::node
