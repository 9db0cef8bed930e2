#include "node/admin/overview/queue_by_destination.h"

#include <algorithm>
#include <optional>

#include "queue/state/age_histogram.h"
#include "queue/state/keys.h"
#include "queue/state/rows.h"

namespace holdfast::node {
namespace {

// The middle of the oldest slot: a message may be a little older, or younger.
absl::Time OldestOf(const queue::rows::DestinationRow& row) {
  absl::Time oldest = absl::InfiniteFuture();
  for (const queue::rows::AgeSlot& slot : row.ages()) {
    if (slot.count() == 0) continue;
    const uint64_t seconds = slot.start() * 60 + (uint64_t{30} << slot.width_bits());
    oldest = std::min(oldest, absl::FromUnixSeconds(static_cast<int64_t>(seconds)));
  }
  return oldest;
}

// Removes held units from the age histogram: they wait for an operator, not for the
// destination. Returns how many units were read.
size_t LeaveOutHeld(const queue::TablesReader& reader, const std::string& destination,
                    size_t units_max, queue::rows::DestinationRow* row) {
  const queue::KeyRange range = queue::ListRange(queue::UnitList::kHeld, destination);
  return reader
      .Scan(range.from, range.to, units_max,
            [&](std::string_view key, std::string_view) {
              const std::optional<queue::ListKey> held = queue::DecodeListKey(key);
              if (!held) return true;
              const auto unit = queue::ReadUnit(reader, held->unit);
              if (unit.ok()) {
                (void)queue::RemoveAge(unit->accepted_us(), unit->recipients_open(), row);
              }
              return true;
            })
      .rows;
}

void Add(const queue::rows::DestinationRow& row, bool led, DestinationQueue* to,
         QueueByDestination* look) {
  const uint64_t units = row.ready_units() + row.intent_units() + row.held_units();
  to->recipients += row.recipients();
  to->units += units;
  to->held_units += row.held_units();
  to->ready_units += row.ready_units();
  if (led) to->led_recipients += row.recipients();
  if (row.held_units() == units) return;
  const absl::Time oldest = OldestOf(row);
  to->oldest = std::min(to->oldest, oldest);
  look->oldest = std::min(look->oldest, oldest);
  if (!led) return;
  to->led_oldest = std::min(to->led_oldest, oldest);
  look->led_oldest = std::min(look->led_oldest, oldest);
}

}  // namespace

absl::Status SummarizeGroup(const queue::TablesReader& reader, bool led, QueueByDestination* look) {
  HOLDFAST_ASSIGN_OR_RETURN(const queue::Totals totals, queue::QueueTotals(reader));
  look->all += totals;
  if (led) look->led += totals;
  const queue::KeyRange range =
      queue::PrefixRange(queue::FamilyPrefix(queue::KeyFamily::kDestination));
  size_t held_left = QueueByDestination::kHeldUnitsMax;
  absl::Status bad;
  reader.Scan(range.from, range.to, QueueByDestination::kDestinationRowsMax,
              [&](std::string_view key, std::string_view value) {
                const std::optional<std::string> name = queue::DecodeDestinationKey(key);
                queue::rows::DestinationRow row;
                bad = name ? queue::DecodeRow(value, &row) : absl::DataLossError("unreadable key");
                if (!bad.ok()) return false;
                if (row.held_units() > 0 && held_left > 0) {
                  held_left -= LeaveOutHeld(reader, *name, held_left, &row);
                }
                Add(row, led, &look->destinations[*name], look);
                return true;
              });
  HOLDFAST_RETURN_IF_ERROR(bad);
  return reader.status();
}

}  // namespace holdfast::node
