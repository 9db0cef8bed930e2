#include "node/replication/tables/table_sweeper.h"

#include <utility>

namespace holdfast::node {

void TableSweeper::SetWork(const TableWork& work, absl::Duration now) {
  MutexLock lock(mutex_);
  sweep_ = work.sweep;
  std::map<uint64_t, OpenLoad> open;
  for (const auto& [generation, batches] : work.open_loads) {
    const auto known = open_.find(generation);
    const bool idle = known != open_.end() && known->second.batches == batches;
    open[generation] = {batches, idle ? known->second.idle_since : now};
  }
  open_ = std::move(open);
}

std::optional<command::ChangeTables> TableSweeper::Next(absl::Duration now) {
  MutexLock lock(mutex_);
  if (in_flight_) return std::nullopt;
  std::optional<command::ChangeTables> change;
  if (sweep_) change.emplace().set_step(command::ChangeTables::SWEEP);
  for (const auto& [generation, load] : open_) {
    if (now - load.idle_since < load_idle_max_) continue;
    change.emplace().set_step(command::ChangeTables::ABANDON);
    change->set_generation(generation);
    break;
  }
  in_flight_ = change.has_value();
  return change;
}

void TableSweeper::OnAnswered() {
  MutexLock lock(mutex_);
  in_flight_ = false;
}

}  // namespace holdfast::node
