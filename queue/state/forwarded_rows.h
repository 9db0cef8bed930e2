// queue/state/forwarded_rows.h
// The queued bytes of forwarded mail, by the domain of its aliases, for that domain's quota. The
// units themselves are under their targets' destinations. From feature level 7 on.
//
//   f  domain    ForwardedRow; absent if it would be 0
//
// Threads: as the tables given; pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/status.h"
#include "proto/queue_rows.pb.h"
#include "queue/state/tables.h"

namespace holdfast::queue {

// The domain of command::Recipient::forwarded_for, in lower case. Empty if it is not forwarded.
std::string ForwardingDomainOf(const command::Recipient& recipient);
// Whether the forwarded recipients get the original sender, which may be null.
inline bool KeepsSender(const command::Envelope& envelope) {
  return envelope.keeps_sender() || envelope.sender().empty() ||
         envelope.srs_sender() == envelope.sender();
}
// Whether the recipient is where an alias leads, which its sender must not learn.
inline bool IsPrivateTarget(const command::Recipient& recipient) {
  return !recipient.forwarded_for().empty() && recipient.forwarded_for() != recipient.address();
}
// The reverse-path by which a unit is routed, paused and limited.
inline const std::string& RoutingSenderOf(const command::Envelope& envelope,
                                          const rows::UnitRow& unit) {
  return unit.forwarded_for().empty() ? envelope.sender() : envelope.srs_sender();
}

std::string ForwardedKey(std::string_view domain);
absl::StatusOr<uint64_t> ReadForwardedBytes(const TablesReader& reader, std::string_view domain);
// For every change of a unit. Null: the unit does not exist before, or after it.
void CountForwardedUnit(const rows::UnitRow* before, const rows::UnitRow* after, Tables& tables);

}  // namespace holdfast::queue
