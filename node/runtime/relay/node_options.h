// node/runtime/relay/node_options.h
// What the parts of a node are told, made of the node file's settings.
// Threads: functions of their arguments.
#pragma once

#include "node/config/settings.h"
#include "node/inbound/health/load_watch.h"
#include "node/runtime/cluster/load_shedding.h"
#include "raft/host/group_host.h"
#include "smtp/server/listener.h"

namespace holdfast::node {

// Limits that a policy changes are put in for each session (ListenerOptions::adjust).
smtp::ListenerOptions ListenerOptionsOf(const NodeSettings& settings);

raft::GroupHostOptions HostOptionsOf(const NodeSettings& settings);

LoadWatch::Options LoadWatchOptionsOf(const NodeSettings& settings);
LoadSheddingOptions SheddingOptionsOf(const NodeSettings& settings);

}  // namespace holdfast::node
