// queue/schedule/scheduler_types.h
// What the scheduler is told and what it answers. See scheduler.h.
// Threads: values.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "queue/schedule/health.h"
#include "queue/schedule/limit_key.h"
#include "queue/schedule/paused_times.h"
#include "queue/state/queue_types.h"

namespace holdfast::queue {

// What policy allows one destination or next hop; asked for each time a destination becomes active.
struct DestinationLimits {
  uint32_t concurrency_max = 20;                 // Attempts at once, in the whole cluster.
  uint32_t recipients_per_transaction_max = 50;  // Handed on with the grant.
  uint32_t messages_per_connection_max = 100;    // Handed on with the grant.
  // Messages per `rate_period`, in the whole cluster; 0: no limit.
  uint32_t rate_messages = 0;
  absl::Duration rate_period = absl::Minutes(1);
  BackoffBounds backoff;
  // How long mail may wait, from its acceptance. Absent: as its rows say, which is what held then.
  std::optional<absl::Duration> expiry;
  // Of a destination's mail: when none of it may begin. nullptr: that was never so.
  std::shared_ptr<const PausedTimes> paused;
  // When its sender is told of a delay. Zero: never.
  absl::Duration delay_notice_after = {};
  // `concurrency_max` is not shared among nodes: it is the sum of the default ceilings of the
  // source addresses (Receiver::connections_max).
  bool per_address = false;
};

// Where a destination's mail goes next, as far as that is known before an attempt.
struct NextHopLimits {
  LimitKey key;
  // Its connections serve all destinations that are reached through it: "smtp.example:587".
  std::string host;
  DestinationLimits limits;
  // What it takes to get in there, by name; empty: nothing. See AttemptPermits::Bar().
  std::string login = {};
  // Connections of one line may carry the mail of each other: they lead to the same host, which
  // takes us for the same client.
  uint64_t line = 0;
};

struct SchedulerOptions {
  size_t attempts_max = 500;              // Granted and not ended, of this group.
  size_t destinations_active_max = 1000;  // With a window.
  size_t window_units_max = 20'000;       // Of all windows together; > destinations_active_max.
  size_t window_units_per_destination_max = 200;
  // Destinations that rest, and of which is remembered when to look for expired mail.
  size_t destinations_remembered_max = 20'000;
  // Lanes (destination.h) of all active destinations that have no unit in their window, roughly. Of
  // those dropped the mail is read again.
  size_t idle_lanes_max = 10'000;
  size_t wake_rows_per_tick = 500;  // Of the index of due destinations.
  size_t grants_per_tick_max = 200;
  // After so many grants an active destination yields its place if others wait for one.
  uint32_t grants_per_turn_max = 50;
  // Named subqueues that are served at a time, of bulk mail and of other mail each. Each has a
  // quarter of the bounds on destinations and windows above.
  size_t subqueues_active_max = 16;
  // After so long a subqueue yields to another, if there are more than that.
  absl::Duration subqueue_turn = absl::Seconds(5);
  uint64_t first_attempt_id = 1;  // Unlike those of other groups on this node, for readable logs.
  // Never changes what is granted within the limits, only whom chance favours in jitter of rests.
  uint64_t seed = 1;
};

struct Grant {
  UnitKey key;
  std::string destination;
  uint64_t attempt_id = 0;
  DestinationLimits limits;
  uint32_t slot = 0;  // See AttemptPermits; of no account without a connection.
  // Set when a permit of the next hop was taken too: that one's slot.
  std::optional<NextHopLimits> next_hop;
  uint32_t next_hop_slot = 0;
  // It probably finds a connection open, and is quick: an attempt ended in its slot a moment ago,
  // or will soon.
  bool warm = false;
  bool behind = false;  // It begins when the attempt that is under way in its slot ends.
  // Not empty: the destination rests, and the unit is past its expiry. Do not connect: record the
  // attempt as failed with this text, which is why the destination rests; then report kNotSent.
  // The same for throttled mail that is past its expiry or the time of its delay DSN.
  std::string failed_already;
  bool is_throttled = false;
};

// What became of a grant, as far as the destination is concerned.
struct AttemptEnded {
  enum class Kind {
    kAnswered,     // A host took or refused the mail: the destination is alive.
    kNoRoute,      // Its DNS doesn't say where to, or the TLS that it wants was not to be had.
    kUnreachable,  // Connection, TLS or greeting failed at every host, or all said 421.
    kTooMany,      // A host has too much of our mail or too many of our connections.
    kNotSent,      // Ended for our own reasons.
    kGone,         // The unit was gone, held or in doubt: nothing was tried.
  };
  UnitKey key;
  uint64_t attempt_id = 0;
  Kind kind = Kind::kAnswered;
  std::string text;   // Of the middle three: why, for people.
  bool begun = true;  // False: it was ended while it waited for its turn.
};

struct SchedulerCounts {
  size_t active_destinations = 0;
  size_t remembered_destinations = 0;
  size_t window_units = 0;
  size_t lanes = 0;
  size_t subqueues = 0;  // Named ones that are being served.
  size_t in_flight = 0;
  uint64_t grants = 0;  // Since the start.
};

}  // namespace holdfast::queue
