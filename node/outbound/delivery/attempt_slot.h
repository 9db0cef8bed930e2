// node/outbound/delivery/attempt_slot.h
// AttemptSlot describes an attempt's permits: the connections that it may use, and how to get a
// permit for a next hop that the scheduler did not predict.
// Threads: a value; `enter` may be called on any thread.
#pragma once

#include <fmt/compile.h>

#include <cstdint>
#include <functional>
#include <string>

#include "base/status.h"
#include "base/text.h"
#include "node/outbound/limits/next_hops.h"

namespace holdfast::node {

struct NextHopAnswer {
  // OK: it may connect there now. kResourceExhausted: not now.
  absl::Status status;
  // The connection may be left open for the next attempt in this slot.
  bool may_keep = true;
};

struct AttemptSlot {
  std::string place;            // The LimitKey text of the permit that counts connections.
  uint32_t number = 0;          // The attempt uses no connections but those of this slot.
  std::string next_hop;         // "smtp.example:587", where it is known before DNS is asked.
  uint32_t messages_max = 100;  // Per connection.
  bool warm = false;            // One of its connections may be open.
  bool behind = false;          // The attempt waits for the one under way in this slot to end.
  bool has_rate = false;        // The permits are for one transaction.
  // Reports the next hop found in DNS, and asks for its permit. Empty if that is not needed.
  std::function<void(const NextHopSite& site, std::function<void(NextHopAnswer)> done)> enter;
  // Whether an operator has paused this host. It may be empty, and be called on any thread.
  std::function<bool(const NextHopSite& host)> is_paused;

  std::string Name() const { return SlotName(place, number); }
  static std::string SlotName(const std::string& place, uint32_t number) {
    return fmt::format(FMT_COMPILE("{} slot {}"), place, number);
  }
};

}  // namespace holdfast::node
