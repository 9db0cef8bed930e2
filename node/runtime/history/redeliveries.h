// node/runtime/history/redeliveries.h
// Adds to a search result what became of the redeliveries of its recipients.
// Threads: any that may read the store.
// Limits:  the latest 50 redeliveries of one message.
#pragma once

#include <vector>

#include "base/status.h"
#include "node/runtime/history/history_store.h"
#include "proto/history.pb.h"

namespace holdfast::node {

// `arrivals`: HistoryStore::Message::redeliveries. A redelivery's own redeliveries are included.
absl::Status AddRedeliveries(const HistoryStore& store, Damage* damage,
                             const std::vector<admin::MailEvent>& arrivals,
                             std::vector<admin::TracedRecipient>* recipients);

}  // namespace holdfast::node
