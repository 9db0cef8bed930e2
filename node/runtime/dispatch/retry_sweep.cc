#include "node/runtime/dispatch/retry_sweep.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "node/outbound/outcomes/outcome_rules.h"
#include "proto/queue_rows.pb.h"
#include "queue/state/keys.h"
#include "queue/state/rows.h"

namespace holdfast::node {
namespace {

bool MayHaveFailedByNode(const queue::rows::UnitRow& unit) {
  if (unit.attempts() == 0 || (unit.closed_size() > 0 && unit.closed().rbegin()->in_doubt())) {
    return false;
  }
  // Code 0: the text is the node's own.
  return std::ranges::any_of(unit.recipients(), [](const queue::rows::RecipientRow& row) {
    const std::optional<OutcomeRule> rule = ParseOutcomeRule(row.rule());
    return row.end() == queue::rows::RecipientRow::OPEN &&
           (row.code() == 0 || (rule && std::ranges::contains(kPathRules, *rule)));
  });
}

}  // namespace

void RetrySweep::Begin() {
  if (!std::exchange(begun_, true)) from_ = queue::ListRange(queue::UnitList::kReady).from;
}

void RetrySweep::Reset() {
  begun_ = false;
  from_.reset();
}

std::set<std::string> RetrySweep::Step(const queue::TablesReader& reader, absl::Time now) {
  std::set<std::string> found;
  if (!from_) return found;
  std::vector<queue::UnitKey> units;
  std::string last;
  const queue::ScanEnd end =
      reader.Scan(*from_, queue::ListRange(queue::UnitList::kReady).to, kRowsPerStep,
                  [&units, &last](std::string_view key, std::string_view) {
                    last = key;
                    const std::optional<queue::ListKey> listed = queue::DecodeListKey(key);
                    if (listed) units.push_back(listed->unit);
                    return true;
                  });
  from_.reset();
  if (!end.complete && !last.empty()) from_ = last + '\0';
  for (const queue::UnitKey& key : units) {
    const absl::StatusOr<queue::rows::UnitRow> unit = queue::ReadUnit(reader, key);
    // A unit that also fails on this node moves ahead of the scan, and must not be retried again.
    if (!unit.ok() || unit->last_node_id() == self_.value()) continue;
    if (unit->due_us() > absl::ToUnixMicros(now) && MayHaveFailedByNode(*unit)) {
      found.insert(key.queue_id.ToString());
    }
  }
  return found;
}

}  // namespace holdfast::node
