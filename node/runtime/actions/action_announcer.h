// node/runtime/actions/action_announcer.h
// ActionAnnouncer keeps the metric of automatic actions. On the control group's leader it also
// announces their beginnings and ends (announcements.h). It first stores
// what is to be announced and then proposes it, so a new leader neither loses nor repeats anything.
// Threads:  two duties of the apply context.
// Lifetime: everything given outlives it. Stop the apply context before destroying it.
// Limits:   an action that lasts less than kInterval may go unnoticed.
#pragma once

#include <absl/time/time.h>

#include <atomic>
#include <cstdint>
#include <map>
#include <string>

#include "base/context.h"
#include "node/common/metrics.h"
#include "node/replication/control/feature_level.h"
#include "node/replication/tables/table_store.h"
#include "node/runtime/actions/automatic_actions.h"

namespace holdfast::node {

class ActionAnnouncer {
 public:
  static constexpr absl::Duration kInterval = absl::Seconds(1);

  struct Parts : AutomaticActions::Parts {
    TableStore& tables;
  };
  explicit ActionAnnouncer(const Parts& parts);

  AutomaticActions& actions() { return actions_; }

 private:
  void Count();
  void Announce(const DutyPass& pass);
  // Proposes the events and the mail of this version of the stored state.
  void Publish(const DutyPass& pass, const record::Announcements& state, uint64_t version);

  const Parts parts_;
  AutomaticActions actions_;
  std::map<std::string, Gauge*> gauges_;  // By kind.
  std::atomic<uint64_t> published_{0};    // Reset if one of its proposals fails.
};

}  // namespace holdfast::node
