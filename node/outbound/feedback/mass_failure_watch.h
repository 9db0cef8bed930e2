// node/outbound/feedback/mass_failure_watch.h
// This duty acts on mass failures (node/outbound/suppression/mass_failure.h). Each node adds
// its deliveries to the evidence. The control group's leader pauses the sender's bulk mail to the
// domain, withdraws the episode's suppressions, and removes evidence that is no longer needed.
//
// The evidence is replicated and each step can be repeated, so a new leader just begins again.
//
// Threads:  a duty that runs on the tables' reading thread.
// Lifetime: everything given outlives TableStore::Stop().
// Errors:   a read or write that fails is repeated in a later pass.
// Limits:   a pass reads one row for each domain that has refused a recipient in the last hour.
#pragma once

#include <memory>

#include "node/replication/env/node_env.h"

namespace holdfast::node {

class RecentOutcomes;
class TableStore;

void AddMassFailureWatch(const NodeEnv& env, TableStore& tables,
                         std::shared_ptr<const RecentOutcomes> outcomes);

}  // namespace holdfast::node
