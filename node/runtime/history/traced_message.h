// node/runtime/history/traced_message.h
// Summarizes a message's events for a search result.
// Threads: pure functions.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "proto/history.pb.h"

namespace holdfast::node {

// "550 5.1.1 No such user".
std::string ReplyOf(const admin::MailEvent& event);

// The state of each recipient after `events`, in the order of the envelope.
std::vector<admin::TracedRecipient> RecipientsOf(std::string_view queue_id,
                                                 const std::vector<admin::MailEvent>& events);

// Adds at most `events_max` events. If there are more, it leaves out those of recipients that
// `traced` does not list, then the earliest deferrals, and then the end.
void AddTracedEvents(std::vector<admin::MailEvent> events, size_t events_max,
                     admin::TracedMessage* traced);

}  // namespace holdfast::node
