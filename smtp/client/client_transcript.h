// smtp/client/client_transcript.h
// What a Transcript gets to see of an outgoing dialogue: neither content nor credentials.
// Threads: functions of their arguments. They do nothing if `transcript` is null.
#pragma once

#include <string_view>

#include "smtp/client/transaction.h"
#include "smtp/protocol/reply.h"
#include "smtp/protocol/transcript.h"

namespace holdfast::smtp {

// `sent` is a ClientStep's output, and `phase` the core's after it produced that step.
void TranscribeSent(Transcript* transcript, Phase phase, std::string_view sent);
// Before the core has seen the reply.
void TranscribeReply(Transcript* transcript, Phase phase, const ReceivedReply& reply);

}  // namespace holdfast::smtp
