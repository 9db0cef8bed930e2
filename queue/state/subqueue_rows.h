// queue/state/subqueue_rows.h
// The keys and rows of subqueues (subqueue.h), from state version 3 on. In a key, a subqueue is its
// class, stream and mailing; in the unit lists, it takes the place of the class.
//
//   s q  subqueue                      SubqueueRow: while it has ready units
//   s d  destination, subqueue         SubqueueRow: while it has ready units there
//   s w  subqueue, wake, destination   empty: its destinations by earliest due time
//   s s  stream                        StreamRow: while it has queued recipients
//
// The `W` rows and DestinationRow::wake_us cover only the default subqueue.
//
// Threads: any; pure. Errors: as in rows.h.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/status.h"
#include "queue/state/keys.h"
#include "queue/state/rows.h"
#include "queue/state/subqueue.h"
#include "queue/state/tables.h"

namespace holdfast::command {
class Envelope;
}

namespace holdfast::queue {

// These are defined in keys.cc.
std::string SubqueueKey(const Subqueue& subqueue);
std::optional<Subqueue> DecodeSubqueueKey(std::string_view bytes);
// The `s q` rows of all bulk subqueues, or of all others.
KeyRange SubqueuesOfKind(bool bulk);
std::string SubqueueDestinationKey(std::string_view destination, const Subqueue& subqueue);
KeyRange SubqueuesAt(std::string_view destination);
std::string StreamKey(std::string_view stream);
// These four also work for the default subqueue.
KeyRange WakeRange(const Subqueue& subqueue);
std::string WakeKey(const Subqueue& subqueue, int64_t wake_us, std::string_view destination);
std::optional<WakeParts> DecodeWakeKey(const Subqueue& subqueue, std::string_view bytes);
// The subqueue's ready units at a destination that are due in [from_us, to_us).
KeyRange ReadyRange(const Subqueue& subqueue, std::string_view destination, int64_t from_us,
                    int64_t to_us);

Subqueue SubqueueOf(const rows::UnitRow& unit);
Subqueue SubqueueOf(const command::Envelope& envelope);
void SetSubqueue(const Subqueue& subqueue, rows::UnitRow* unit);

// The earliest due time of the subqueue's ready units at a destination; 0 if there are none.
int64_t ReadWakeUs(const TablesReader& reader, const Subqueue& subqueue,
                   std::string_view destination);
// The same over all subqueues, of which it reads the first hundred. `row` has ready units.
int64_t ReadNextDueUs(const TablesReader& reader, std::string_view destination,
                      const rows::DestinationRow& row);
// The stream's open recipients in this group, and those of batches that are not yet expanded.
absl::StatusOr<uint64_t> ReadStreamRecipients(const TablesReader& reader, std::string_view stream);

}  // namespace holdfast::queue
