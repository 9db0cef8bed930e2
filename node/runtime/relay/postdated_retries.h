// node/runtime/relay/postdated_retries.h
// A duty that retries mail whose arrival or last attempt is dated more than an hour ahead, as it is
// after the correction of a clock. Mail that its sender has scheduled keeps its time. A group's
// leader reads the queue once when it begins to lead, and again whenever its clock goes back.
// Threads: a duty of the apply context.
// Errors:  a lost proposal makes the scan begin again.
// Limits:  a pass reads 250 keys of each group, and the rows of those that are due in over an hour.
#pragma once

#include <set>
#include <string>

#include "node/replication/env/node_env.h"
#include "queue/state/keys.h"
#include "queue/state/tables.h"

namespace holdfast::node {

void AddPostdatedRetries(const NodeEnv& env);

// The queue ids of such mail in the first part of `rest`, a range of the ready list. Removes that
// part from it; after the last one, both its keys are empty.
std::set<std::string> NextPostdated(const queue::TablesReader& rows, absl::Time now,
                                    queue::KeyRange& rest);

}  // namespace holdfast::node
