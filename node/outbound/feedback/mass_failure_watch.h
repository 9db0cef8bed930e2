// node/outbound/feedback/mass_failure_watch.h
// MassFailureWatch acts on mass failures (node/outbound/suppression/mass_failure.h). Each node adds
// its deliveries to the evidence. The control group's leader pauses the sender's bulk mail to the
// domain, withdraws the episode's suppressions, and removes evidence that is no longer needed.
//
// The evidence is replicated and each step can be repeated, so a new leader just begins again.
//
// Threads:  Tick() is the ticker's. Passes run on the tables' reading thread, one at a time.
// Lifetime: everything in Parts outlives TableStore::Stop().
// Errors:   a read or write that fails is repeated in a later pass.
// Limits:   a pass reads one row for each domain that has refused a recipient in the last hour.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <memory>

#include "base/clock.h"
#include "base/strong_id.h"

namespace holdfast::node {

class FeatureLevel;
class Groups;
class NodeHealth;
class PolicyHolder;
class RecentOutcomes;
class TableStore;

class MassFailureWatch {
 public:
  struct Parts {
    Groups& groups;
    TableStore& tables;
    std::shared_ptr<const RecentOutcomes> outcomes;
    const PolicyHolder& policy;
    const FeatureLevel& level;
    const NodeHealth& health;
    const Clock& clock;
    NodeId self;
    uint32_t queue_groups = 0;
  };
  explicit MassFailureWatch(const Parts& parts);

  // Call at every tick of the node.
  void Tick();

 private:
  class Worker;

  const std::shared_ptr<Worker> worker_;
};

}  // namespace holdfast::node
