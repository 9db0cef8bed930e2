// node/outbound/suppression/pending_forwarder.h
// The leader of each queue group copies its pending rows (queue/state/pending_suppressions.h) into
// the suppression table, and removes them once the table has them. A failure at any step only
// causes a repeat, which has no further effect.
//
// Threads:  a duty of the apply context for each group.
// Lifetime: `tables` outlives the duties' callbacks.
// Limits:   one batch of 500 rows in flight for each group.
#pragma once

#include "node/replication/env/node_env.h"

namespace holdfast::node {

class TableStore;

void AddPendingForwarders(const NodeEnv& env, TableStore& tables);

}  // namespace holdfast::node
