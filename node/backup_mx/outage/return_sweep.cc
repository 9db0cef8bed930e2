#include "node/backup_mx/outage/return_sweep.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "proto/queue_rows.pb.h"
#include "queue/state/keys.h"
#include "queue/state/rows.h"

namespace holdfast::node {

void ReturnSweep::Add(const std::string& domain, absl::Time before) {
  Progress& progress = domains_[domain];
  progress = {std::max(progress.before, before), ""};
}

ReturnSweep::Batch ReturnSweep::Step(const queue::TablesReader& reader, absl::Time now) {
  Batch batch;
  size_t budget = kRowsPerStep;
  while (budget > 0 && !domains_.empty()) {
    auto& [domain, progress] = *domains_.begin();
    // The mail of streams follows the other mail, and has its own order of due times.
    const int64_t later_us = absl::ToUnixMicros(now) + 1;
    const queue::KeyRange range{queue::ListRange(queue::UnitList::kReady, domain, later_us, 0).from,
                                queue::ListRange(queue::UnitList::kReady, domain).to};
    std::vector<queue::UnitKey> units;
    std::string last;
    const queue::ScanEnd end = reader.Scan(std::max(range.from, progress.from), range.to, budget,
                                           [&](std::string_view key, std::string_view) {
                                             last = key;
                                             const std::optional<queue::ListKey> listed =
                                                 queue::DecodeListKey(key);
                                             if (listed && listed->due_us >= later_us)
                                               units.push_back(listed->unit);
                                             return true;
                                           });
    budget -= std::clamp<size_t>(end.rows, 1, budget);
    for (const queue::UnitKey& key : units) {
      const absl::StatusOr<queue::rows::UnitRow> unit = queue::ReadUnit(reader, key);
      if (!unit.ok() || unit->attempts() == 0) continue;
      // Mail that may have arrived waits as the policy says.
      if (unit->closed_size() > 0 && unit->closed().rbegin()->in_doubt()) continue;
      if (absl::FromUnixMicros(unit->last_started_us()) >= progress.before) continue;
      batch.messages.insert(key.queue_id);
      batch.domains[domain] = progress.before;
    }
    if (end.complete || last.empty()) {
      domains_.erase(domains_.begin());
    } else {
      progress.from = last + '\0';
    }
  }
  return batch;
}

}  // namespace holdfast::node
