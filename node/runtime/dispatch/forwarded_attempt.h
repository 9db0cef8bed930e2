// node/runtime/dispatch/forwarded_attempt.h
// The envelope with which forwarded mail leaves. A target's DSN names the target, and bypasses
// this relay if the mail keeps its sender. So the target is asked for as little as possible:
//
//   NOTIFY=SUCCESS   is not passed on; this relay reports the relaying, and names the alias
//   RET              is HDRS, unless the sender passed SPF
//   NOTIFY           is NEVER if this relay would withhold its own DSN
//
// Threads: pure.
#pragma once

#include "node/outbound/delivery/attempt.h"
#include "proto/command.pb.h"

namespace holdfast::node {

// For a task that `is_forwarded`, and has its policy, transaction and recipients.
void SetForwardedEnvelope(const command::Envelope& envelope, AttemptTask* task);

}  // namespace holdfast::node
