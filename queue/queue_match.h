// queue/queue_match.h
// Which messages, and which of their recipients, a QueueFilter selects.
// Threads: pure functions.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <vector>

#include "queue/queue_view.h"

namespace holdfast::queue {

// The message's state, except for the held units of a message that has others too.
MessageState StateOfUnit(const MessageView& view, const UnitView& unit);

// The unit's open recipients that meet the filter's destination, recipient and state, as indexes
// into the message's recipients.
std::vector<uint32_t> MatchingRecipients(const MessageView& view, const UnitView& unit,
                                         const QueueFilter& filter);

// Whether the message meets the other conditions, and has such a recipient.
bool MatchesFilter(const MessageView& view, const QueueFilter& filter, absl::Time now);

}  // namespace holdfast::queue
