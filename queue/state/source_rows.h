// queue/state/source_rows.h
// What a group has sent from each source address to each receiver (state version 3):
//
//   w  address, receiver                             SourceRow
//
// Apply only counts. Every node has all groups, so a leader adds up their rows to learn what the
// cluster has sent (node/outbound/pools/source_usage.h).
// Threads: any; pure.
// Limits:  each new row deletes up to two that were unused for kSourceRowLifetime.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "queue/state/keys.h"
#include "queue/state/tables.h"

namespace holdfast::command {
class SourceUse;
}

namespace holdfast::queue {

// Readers ignore older rows, so the warm-up of an address begins anew after this much idle time.
inline constexpr absl::Duration kSourceRowLifetime = absl::Hours(30 * 24);

struct SourceName {
  std::string address;
  std::string receiver;

  auto operator<=>(const SourceName&) const = default;
};

std::string SourceKey(const SourceName& name);
std::optional<SourceName> DecodeSourceKey(std::string_view bytes);
// The rows of one address.
KeyRange SourceRowsOf(std::string_view address);

// Days since 1970, UTC.
inline int64_t DayNumber(int64_t time_us) { return time_us / (int64_t{86'400} * 1'000'000); }

void CountSourceIntent(const command::SourceUse& use, Tables& tables);
// `had_intent`: CountSourceIntent() has counted the attempt already.
void CountSourceOutcome(const command::SourceUse& use, bool had_intent, Tables& tables);

}  // namespace holdfast::queue
