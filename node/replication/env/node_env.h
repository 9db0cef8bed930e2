// node/replication/env/node_env.h
// NodeEnv refers to what most parts of a running node need. The `Parts` of a class derive from it,
// and add what is particular to that class:
//
//   struct Parts : NodeEnv {
//     TableStore& tables;
//   };
//   Sweeper sweeper({env, tables});
//
// Relay makes it. Parts that exist before the groups do, and pure cores, never see it.
// Threads:  each member is thread-safe.
// Lifetime: the members are valid until the node is destroyed.
#pragma once

#include <cstdint>
#include <string>

#include "base/clock.h"
#include "base/context.h"
#include "base/strong_id.h"
#include "node/replication/control/feature_level.h"
#include "node/replication/env/duties.h"

namespace holdfast::node {

class FreshRows;
class Groups;
class MetricRegistry;
class NodeHealth;
class Peers;
class PolicyHolder;
class RecordHolder;

struct NodeEnv {
  const Clock& clock;
  NodeId self;
  std::string hostname;
  uint32_t queue_groups = 0;
  Groups& groups;
  Peers& peers;
  const PolicyHolder& policy;
  const RecordHolder& records;
  const FeatureLevel& level;
  NodeHealth& health;
  MetricRegistry& registry;
  Duties& duties;
  Context& apply;       // For work that needs the rows of a group unchanged while it runs.
  Context& timers;      // For deadlines, status heartbeats and leadership; reads no store.
  Context& background;  // For brief work that may wait for a file or the store.
};

FreshRows FreshRowsOf(const NodeEnv& env);

}  // namespace holdfast::node
