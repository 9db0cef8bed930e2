// node/inbound/health/log_watch.h
// Reports a log that is not read (base/log_writer.h): as a problem, as a metric, and in the log
// itself once it works again.
// Lifetime: `writer` outlives the node.
#pragma once

#include "base/log_writer.h"
#include "node/replication/env/node_env.h"

namespace holdfast::node {

void AddLogWatch(const NodeEnv& env, const LogWriter& writer);

}  // namespace holdfast::node
