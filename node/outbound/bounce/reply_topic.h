// node/outbound/bounce/reply_topic.h
// Classifies a remote's reply for the summary sentence of a DSN, by the same table that decides
// about retries, pauses and bounce classes (smtp/protocol/reply_meaning.h).
// Threads: pure function.
#pragma once

#include "queue/dsn/report.h"

namespace holdfast::node {

// `via_smarthost`: a route names the next hop, so the table's rows for smarthosts apply.
queue::ReplyTopic ReplyTopicOf(const queue::ReportRecipient& recipient, bool via_smarthost);

}  // namespace holdfast::node
