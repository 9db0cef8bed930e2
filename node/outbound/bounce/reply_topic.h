// node/outbound/bounce/reply_topic.h
// Maps the meaning of a remote's reply to the summary sentence of a DSN.
// Threads: pure function.
#pragma once

#include "queue/dsn/report.h"
#include "smtp/protocol/reply_meaning.h"

namespace holdfast::node {

queue::ReplyTopic ReplyTopicOf(const smtp::ReplyMeaning& meaning);

}  // namespace holdfast::node
