// node/runtime/actions/automatic_actions.h
// AutomaticActions lists what the cluster has decided by itself and still applies: pauses, faults
// of routes, outages, paused mailings, suspended or rate-limited users, and rebuilds. It reads this
// node's replicas, so the code that decides an action need not report it.
// Threads:  thread-safe. List() may read the disk.
// Lifetime: everything in Parts outlives it.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include <functional>
#include "base/clock.h"
#include "base/mutex.h"
#include "node/common/problem.h"
#include "node/replication/control/control_nodes.h"
#include "node/replication/control/pauses.h"
#include "node/replication/control/policy.h"
#include "node/replication/control/records.h"
#include "node/replication/env/node_env.h"
#include "node/replication/groups/groups.h"
#include "proto/record.pb.h"
#include "queue/state/queue_types.h"

namespace holdfast::node {

class OutageStatus;

using AutomaticAction = record::Announcements::Action;

struct ActionInForce {
  AutomaticAction action;
  Remedy remedy;  // Ends it.
};

ActionInForce ActionOfPause(const Pause& pause);

class AutomaticActions {
 public:
  struct Parts : NodeEnv {
    const OutageStatus& outages;
    std::function<std::vector<NodeRow>()> nodes = [] { return std::vector<NodeRow>(); };
  };
  explicit AutomaticActions(const Parts& parts) : parts_(parts), mailings_(parts.queue_groups) {}

  // Oldest first.
  std::vector<AutomaticAction> List();
  std::vector<ActionInForce> ListWithRemedies();

 private:
  struct GroupMailings {
    std::optional<uint64_t> changes;  // The group's count when they were read.
    std::map<queue::QueueId, ActionInForce> paused;
  };

  void ReadUsers() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void ReadMailings(GroupId group, GroupMailings* known) const;

  const Parts parts_;
  Mutex mutex_;
  std::shared_ptr<const RecordSnapshot> records_ ABSL_GUARDED_BY(mutex_);  // Those of `users_`.
  std::vector<ActionInForce> users_ ABSL_GUARDED_BY(mutex_);
  std::vector<GroupMailings> mailings_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::node
