// node/runtime/cluster/membership_watch.h
// MembershipWatch keeps NodeHealth's MembershipFacts up to date: whether this node is still a
// member, whether a member was recovered without it, and how current its replica of the control
// group is. It also reports a split cluster, on both sides. See docs/design/fencing.md.
//
// Threads:  Tick() in the timers context. AddToBeat(): any.
// Lifetime: everything in Parts outlives it, and so does the gate.
#pragma once

#include <absl/time/time.h>

#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "node/replication/control/control_nodes.h"
#include "node/replication/env/node_env.h"
#include "node/replication/env/restrictions.h"
#include "node/replication/peers/peer_evidence.h"
#include "node/replication/tables/control_freshness.h"
#include "proto/peer_call.pb.h"

namespace holdfast::node {

class MembershipWatch {
 public:
  // Unless the election timeout is unusually long.
  static constexpr absl::Duration kAgeMax = absl::Seconds(30);
  static constexpr absl::Duration kSuspensionMin = absl::Seconds(2);
  static constexpr absl::Duration kHelloWaitMax = absl::Seconds(3);

  struct Parts : NodeEnv {
    ControlFreshness& freshness;
    const Clock& system_clock;  // With the jumps that `clock` ignores.
    std::function<std::vector<NodeRow>()> nodes;
    std::function<PeerEvidence::Findings()> evidence;
  };
  struct Options {
    absl::Duration election_min;
    std::set<NodeId> recovered = {};  // As stored before this start.
    // Called in the background context after each change.
    std::function<void(const Exclusion&)> store = [](const Exclusion&) {};
  };

  // From now on a member of a cluster counts as catching up.
  MembershipWatch(const Parts& parts, Options options);

  // Every tick of the node, before the status heartbeats are sent.
  void Tick();
  void AddToBeat(peer_call::Beat* beat) const;

 private:
  void FollowControlGroup(ControlKnowledge& control, absl::Duration now);
  void FollowExclusion(const Exclusion& found, absl::Duration now);
  void ReportSplit(const std::set<NodeId>& met);

  const Parts parts_;
  const Options options_;
  MembershipFacts facts_;
  absl::Time checked_wall_time_;
  std::optional<absl::Duration> current_since_;
  bool has_logged_lapse_ = false;
  std::string reported_split_;
  mutable Mutex mutex_;
  Exclusion exclusion_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::node
