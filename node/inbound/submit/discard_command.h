// node/inbound/submit/discard_command.h
// A message that a filter discards is enqueued as held, and then ended by this command. That puts
// it into every node's history under the queue id that the client was given.
// Threads: a pure function.
#pragma once

#include <absl/time/time.h>

#include <string>

#include "base/strong_id.h"
#include "proto/command.pb.h"
#include "smtp/server/envelope.h"

namespace holdfast::node {

// Ends all recipients as suppressed, without a DSN.
command::Command DiscardCommand(const std::string& queue_id, const smtp::Envelope& envelope,
                                const std::string& reason, NodeId node, absl::Time now);

}  // namespace holdfast::node
