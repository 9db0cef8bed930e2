// node/inbound/filter/envelope_changes.h
// Applies a milter's changes of sender and recipients to an envelope.
// Threads: a pure function.
#pragma once

#include <vector>

#include "base/status.h"
#include "smtp/milter/milter_core.h"
#include "smtp/server/envelope.h"

namespace holdfast::node {

// Ignores other changes. An added recipient gets NOTIFY=NEVER unless the filter says otherwise,
// because the sender did not ask for that copy. One that replaces a deleted recipient can bounce.
// Deleting an address deletes all targets of its alias. kInvalidArgument: an address is invalid.
absl::StatusOr<smtp::Envelope> WithMilterChanges(smtp::Envelope envelope,
                                                 const std::vector<smtp::MilterChange>& changes);

}  // namespace holdfast::node
