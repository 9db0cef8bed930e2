// queue/schedule/permit_types.h
// What AttemptPermits is asked and what it answers. See attempt_permits.h.
// Threads: values.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "queue/schedule/health.h"
#include "queue/schedule/limit_key.h"
#include "queue/schedule/scheduler_types.h"

namespace holdfast::queue {

// The lower bits of an asker identify whom to wake. The upper bits tell its subqueues apart.
inline constexpr uint32_t kAskerBits = 16;
// While bulk mail and other mail wait for the same limit, bulk mail gets one grant in this many.
// It also leaves one part in this many of the node's attempts unused.
inline constexpr uint32_t kBulkShareDivisor = 10;

// What this node may do at a destination.
struct Allowance {
  double connections = 0;  // At once; the whole part counts.
  double messages = 0;     // Per DestinationLimits::rate_period; of no account without a rate.
  // If set, only so many of them need no ticket (transaction_rate.h).
  std::optional<double> without_tickets = std::nullopt;
  friend bool operator==(const Allowance&, const Allowance&) = default;
};

struct PermitOptions {
  // So long an unused connection may stay open.
  absl::Duration idle_lifetime = absl::Seconds(5);
  absl::Duration idle_timeout = absl::Seconds(5);  // The same until its QUIT is sent.
  // A scheduler that doesn't ask again for so long wants nothing any more.
  absl::Duration wish_lifetime = absl::Milliseconds(500);
  // Whose turn it is goes first for so long. Zero: for one permit.
  absl::Duration turn = absl::ZeroDuration();
  // Idle places are forgotten at once above so many; those with attempts never are.
  size_t places_max = 50'000;
  // An attempt may be granted behind another that began no longer ago than this, and over an open
  // connection: it will probably be over soon. Where somebody waited in vain, only after one that
  // took no longer. Zero: behind none.
  absl::Duration behind_within = absl::ZeroDuration();
  // What was found out about a place is forgotten after so long without attempts there.
  absl::Duration health_lifetime = absl::Hours(2);
  HealthOptions health = {};
};

// One of the permits that an attempt needs.
struct PermitWant {
  const LimitKey& key;
  const DestinationLimits& limits;
  // How many attempts the asker would begin now if it could, this one included.
  uint32_t more = 1;
  // It can't use a connection that is open already: those that are left open stand beside its own.
  bool needs_new_connection = false;
  uint64_t line = 0;  // Of the connection; see NextHopLimits.
  bool bulk = false;  // The same for all requests of one asker.
};

struct PermitsTaken {
  std::vector<uint32_t> slots;  // As the wants; empty when one was not to be had.
  size_t lacking = 0;           // The first of these.
  // An attempt ended in the last of the slots a moment ago, and may have left its connection open.
  bool warm = false;
  // Another attempt still has the connection: this one begins when that ends.
  bool behind = false;
  explicit operator bool() const { return !slots.empty(); }
};

// What holds up attempts at a place now.
struct PermitWait {
  enum class Why {
    kNothing,
    kBackoff,      // Nobody answers there, or it has too much of us.
    kProbe,        // The same, and an attempt is finding out whether that is over.
    kConnections,  // All that are allowed are in use.
    kRate,
    kPaused,  // By an operator. Permits know nothing of it.
  };
  Why why = Why::kNothing;
  absl::Duration until;          // Since boot; with kBackoff, kRate and kPaused. Infinite: unknown.
  std::string answer;            // What the last attempt heard, if that is why.
  uint32_t connections_max = 0;  // With kConnections: the policy's limit, if that is why.
  std::string scope = {};        // Scope::Text(), if the receiver's limit covers only some mail.
};

// A connection that was left open and is one too many since the allowance shrank.
struct SurplusConnection {
  LimitKey key;
  uint32_t slot = 0;
  uint64_t use = 0;
};

// What a node tells the coordinator of a rate. Times count from now.
struct TicketRequest {
  uint32_t wanted = 0;
  bool bulk = false;                      // Only bulk mail wants them.
  std::vector<absl::Duration> used = {};  // Within TicketPeriod().
  std::vector<absl::Duration> held = {};  // When they become valid.
};

// What a place takes and wants on this node, in the units of Allowance.
struct PermitDemand {
  uint32_t open = 0;    // Connections that may be open now: slots in use, and those not cold yet.
  Allowance wanted;     // The most of late.
  Allowance bulk = {};  // The part of it that only bulk mail wants.
  std::optional<TicketRequest> tickets = std::nullopt;  // Set while tickets are wanted or held.
};

}  // namespace holdfast::queue
