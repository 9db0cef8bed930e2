// queue/schedule/in_flight.h
// What a scheduler core remembers of an attempt from its grant to its end.
// Threads: values.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "queue/schedule/destination.h"
#include "queue/schedule/route_lookup.h"

namespace holdfast::queue {

struct InFlight {
  uint64_t attempt_id = 0;
  std::string destination;
  // Permits that are not yet released.
  std::optional<uint32_t> slot;
  std::optional<std::pair<LimitKey, uint32_t>> next_hop;
  std::shared_ptr<const ReceiverRoute> receiver;
  std::shared_ptr<const Originator> originator;  // Of its lane; null if lanes have changed.
  Scope mail;
  bool has_reservation = false;  // At that receiver.
  bool rescheduled = false;  // It is to end unsent, and be granted again for an open connection.
  bool has_stream_message = false;  // It counts for the rate of its stream.
  bool has_others = false;  // The mail has hosts other than the next hop: see BackoffBounds.
  std::string route;        // See Route::name.
  BackoffBounds backoff;    // The route's backoff bounds.
  absl::Duration began;
  // The destination and position under which the unit is ready in the tables, according to the
  // events so far.
  std::optional<std::pair<std::string, ReadyUnit>> ready;
};

}  // namespace holdfast::queue
