// node/admin/overview/queue_by_destination.h
// QueueByDestination summarizes the queue by destination from this node's replicas. It reads one
// row for each destination, so a million messages cost no more than ten. Mail in groups that this
// node leads is also counted separately.
// Threads: pure functions; a reader belongs to one thread.
// Errors:  those of the reader.
// Limits:  kDestinationRowsMax rows and kHeldUnitsMax held units for each group.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <unordered_map>

#include "base/status.h"
#include "queue/queue_view.h"
#include "queue/state/tables.h"

namespace holdfast::node {

struct DestinationQueue {
  uint64_t recipients = 0;
  uint64_t units = 0;
  uint64_t held_units = 0;
  uint64_t ready_units = 0;
  // When the oldest message that is not held was accepted, within a minute plus 1/8 of its age.
  absl::Time oldest = absl::InfiniteFuture();
  uint64_t led_recipients = 0;
  absl::Time led_oldest = absl::InfiniteFuture();

  bool all_held() const { return units > 0 && held_units == units; }
};

struct QueueByDestination {
  static constexpr size_t kDestinationRowsMax = 200'000;
  static constexpr size_t kHeldUnitsMax = 500;

  absl::Time taken = absl::InfinitePast();
  queue::Totals all;
  queue::Totals led;
  absl::Time oldest = absl::InfiniteFuture();
  absl::Time led_oldest = absl::InfiniteFuture();
  std::unordered_map<std::string, DestinationQueue> destinations;
};

// Adds one group's part.
absl::Status SummarizeGroup(const queue::TablesReader& reader, bool led, QueueByDestination* look);

}  // namespace holdfast::node
