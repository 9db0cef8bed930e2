// node/replication/tables/table_sweeper.h
// TableSweeper decides which command the control group's leader proposes next, to complete
// committed loads, abandon idle ones and remove unused rows. It has one command in flight at most,
// so other commands of the control group wait for one bounded step at most.
// Threads: thread-safe.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <map>
#include <optional>

#include "base/mutex.h"
#include "node/replication/tables/table_state.h"
#include "proto/command.pb.h"

namespace holdfast::node {

class TableSweeper {
 public:
  explicit TableSweeper(absl::Duration load_idle_max) : load_idle_max_(load_idle_max) {}

  // `now` is Clock::SinceBoot(): idle times need no agreement between clocks.
  void SetWork(const TableWork& work, absl::Duration now);
  // nullopt: there is nothing to do, or OnAnswered() is still to come for the previous command.
  std::optional<command::ChangeTables> Next(absl::Duration now);
  void OnAnswered();

 private:
  struct OpenLoad {
    uint64_t batches = 0;
    absl::Duration idle_since;
  };

  const absl::Duration load_idle_max_;
  Mutex mutex_;
  bool sweep_ ABSL_GUARDED_BY(mutex_) = false;
  bool in_flight_ ABSL_GUARDED_BY(mutex_) = false;
  std::map<uint64_t, OpenLoad> open_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::node
