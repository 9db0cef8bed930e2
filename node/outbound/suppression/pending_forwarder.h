// node/outbound/suppression/pending_forwarder.h
// PendingForwarder copies the pending rows (queue/state/pending_suppressions.h) of the queue groups
// that this node leads into the suppression table, and removes them once the table has them. A
// failure at any step only causes a repeat, which has no further effect.
//
// Threads:  owned by the apply context.
// Lifetime: the groups and the store outlive its callbacks, which do not refer to this object.
// Limits:   one batch of 500 rows in flight for each group.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <memory>
#include <vector>

#include "base/clock.h"

namespace holdfast::node {

class FeatureLevel;
class Groups;
class TableStore;

class PendingForwarder {
 public:
  struct Parts {
    Groups& groups;
    TableStore& tables;
    const FeatureLevel& level;
    const Clock& clock;
    uint32_t queue_groups = 0;
  };
  explicit PendingForwarder(const Parts& parts) : parts_(parts) {}

  // Every 50 ms or so.
  void Tick();

 private:
  class Group;

  const Parts parts_;
  std::vector<std::shared_ptr<Group>> groups_;
  absl::Duration next_pass_ = -absl::InfiniteDuration();
};

}  // namespace holdfast::node
