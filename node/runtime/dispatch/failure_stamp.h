// node/runtime/dispatch/failure_stamp.h
// Puts the class of each bounce into the outcome of a mailing's message. Apply counts by it, and
// cannot classify replies itself, because the reply table differs between builds.
// Threads: a pure function.
#pragma once

#include <string>

#include "node/outbound/bounce/bounce_class.h"
#include "proto/command.pb.h"

namespace holdfast::node {

inline void StampBounceClasses(const command::Envelope& envelope,
                               command::AttemptOutcome* outcome) {
  if (envelope.mailing().empty()) return;
  for (command::RecipientOutcome& one : *outcome->mutable_recipients()) {
    if (one.result() != command::RESULT_BOUNCED) continue;
    one.set_bounce_class(std::string(BounceClass(one.code(), one.enhanced(), one.text())));
  }
}

}  // namespace holdfast::node
