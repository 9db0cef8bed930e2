// node/outbound/feedback/mass_failure_watch.h
// This duty acts on mass failures (node/outbound/suppression/mass_failure.h). Each node adds
// its deliveries to the evidence. The control group's leader withdraws the suppressions of a broken
// receiver, removes evidence that is no longer needed, and begins the narrowest action:
//
//   one host of several      it is avoided, until any node delivers mail there
//   a domain                 the bulk mail of the refused senders is paused
//   a next hop's domains     the next hop is paused
//
// The evidence is replicated and each step can be repeated, so a new leader just begins again.
//
// Threads:  a duty that runs on the tables' reading thread.
// Lifetime: everything given outlives TableStore::Stop().
// Errors:   a read or write that fails is repeated in a later pass.
// Limits:   a pass reads one row for each scope that has refused a recipient in the last hour.
#pragma once

#include <memory>

#include "node/replication/env/node_env.h"

namespace holdfast::node {

class RecentOutcomes;
class TableStore;

void AddMassFailureWatch(const NodeEnv& env, TableStore& tables,
                         std::shared_ptr<const RecentOutcomes> outcomes);

}  // namespace holdfast::node
