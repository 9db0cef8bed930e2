// node/runtime/cluster/cluster_duties.h
// ClusterDuties is what a node does because it is one of several: it keeps the table of leaders
// current, tells peers how it is, places leaders (LeaderPlacement), hands all of them over when it
// stops, is drained, doubts its clock, has not got the cluster's current policy or cannot do a
// leader's work (PartialFailover), raises a cluster that is below the minimum feature level, and
// seeds a new cluster's policy then. A node that is alone does the same, with nobody to talk to.
//
// Threads:  Tick() in the timers context; HandOverAll() and LeadsAnything() from another thread.
//           MakeBeat(): any.
// Lifetime: everything in Parts outlives it.
#pragma once

#include <absl/time/time.h>

#include <atomic>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "base/strong_id.h"
#include "node/common/guarded_clock.h"
#include "node/common/node_metrics.h"
#include "node/common/node_mutation.h"
#include "node/inbound/health/load_watch.h"
#include "node/replication/control/feature_level.h"
#include "node/replication/control/policy.h"
#include "node/replication/env/node_env.h"
#include "node/replication/env/node_health.h"
#include "node/replication/groups/groups.h"
#include "node/replication/groups/leader_table.h"
#include "node/replication/groups/routed_groups.h"
#include "node/replication/peers/peer_links.h"
#include "node/replication/peers/peers.h"
#include "node/runtime/cluster/control_machine.h"
#include "node/runtime/cluster/leader_placement.h"
#include "node/runtime/cluster/members.h"
#include "node/runtime/cluster/partial_failover.h"
#include "node/runtime/cluster/transfer_grace.h"
#include "node/runtime/dispatch/queue_groups.h"
#include "proto/command.pb.h"
#include "raft/host/group_host.h"

namespace holdfast::node {

class ClusterDuties {
 public:
  struct Parts : NodeEnv {
    raft::GroupHost& host;
    LeaderTable& leaders;
    LoadWatch& load;
    NodeMetrics& metrics;
    PolicyHolder& policy_holder;
    QueueGroups& queues;
    RoutedGroups& router;
    // `clock` itself, to be told what the other nodes' clocks say. Null: jumps are not filtered.
    GuardedClock* guard = nullptr;
  };
  struct Options {
    NodeId self;
    std::string hostname;
    // For a cluster without a policy; empty: none. And where it is from.
    std::string seed_policy_text;
    std::string seed_policy_file;
    LoadSheddingOptions shedding;
    // What all nodes spoke when they formed this cluster, while that is still to be agreed;
    // `on_begun` hears, in the timers context, that there is nothing left to agree.
    uint32_t first_level = kFirstFeatureLevel;
    std::function<void()> on_begun = [] {};
    NodeMutation mutation = NodeMutation::kNone;
  };

  ClusterDuties(const Parts& parts, Options options);

  // Every tick of the node.
  void Tick();
  peer_call::Beat MakeBeat() const;

  // Groups led here go to other nodes, as far as there are any that can lead, and this node
  // campaigns only as a last resort. What comes of it shows in LeadsAnything(); Tick() tries again
  // until TakePartAgain().
  void HandOverAll();
  // While a drain is being judged, status heartbeats already report it, and nothing else changes.
  // So of two simultaneous drains, at least one sees the other. Calls must be paired.
  void MarkDrain(bool is_marked) { drain_marks_ += is_marked ? 1 : -1; }
  // Takes part again.
  void TakePartAgain();
  // For an operator, wherever the request came in. kFailedPrecondition: not led here, or `target`
  // is no voter of it. If `target` is this node, the group only stays here for a move interval.
  absl::Status HandOverOnRequest(GroupId group, NodeId target, std::string_view reason);
  // A group that this node leads; QueueGroups::HandOver().
  void HandOver(GroupId group, NodeId target, std::string_view reason);
  // What the control group has decided about nodes; on the apply context, or before Tick().
  void SetNodes(std::vector<NodeRow> nodes, uint64_t version);
  std::vector<NodeRow> nodes(uint64_t* version = nullptr) const;
  // Connects to those who joined, and cuts off those who were removed, once no group has them:
  // until then they vote and may lead. In the timers context.
  void FollowNodes(const std::vector<raft::GroupStatus>& groups);

  bool LeadsAnything() const;
  bool draining() const { return draining_.load(std::memory_order_relaxed); }

 private:
  // See PolicyHolder::known().
  void FollowPolicy(const std::vector<raft::GroupStatus>& groups);
  // The cluster has no policy, as far as anybody knows who would.
  bool HasNoPolicy(const std::vector<raft::GroupStatus>& groups) const;
  // False while the cluster is below kMinimumLevel; it then proposes the raise, if that is safe.
  bool FollowLevel(const std::vector<raft::GroupStatus>& groups);
  // Publishes what keeps this node from raising the level.
  void SetLevelObstacle(std::string obstacle);
  void SeedPolicy();
  // Whether a cluster of this feature level may have the policy; says so when it may not.
  bool SeedIsUsable();
  // What a new cluster is to agree on before it takes mail; the caller tries again until it has.
  void ProposeBeginning(command::Command command, std::string_view event_if_refused);
  // Once a second, what follows from how this node and the others are.
  void LookAround(const std::vector<raft::GroupStatus>& groups, absl::Duration now);
  // What this node tells the others, and compares their clocks with.
  absl::Time SystemTime() const;
  void FollowClock(bool off);
  void FollowLastResort();
  // Logs and publishes what has changed.
  LeaderFaults FindFaults(const std::vector<raft::GroupStatus>& groups, absl::Duration now);
  // The same for stalls and divergence. True: this node cannot replicate.
  bool FollowReplication(const std::vector<raft::GroupStatus>& groups, absl::Duration now);
  // The voters whose link with this node is broken.
  std::set<NodeId> FindUnreachable(const std::vector<raft::GroupStatus>& groups,
                                   absl::Duration now);
  // Another node that is heard says that its link with `node` is broken.
  bool IsReportedUnreachable(NodeId node) const;
  // Routes mail for the leaders among `unreachable` through a third node.
  void FollowDetours(const std::set<NodeId>& unreachable, absl::Duration now);
  // A link between two other nodes is broken, and this node reaches both.
  bool BridgesBrokenLink() const;
  // Every node needs the control group's log, so a leader with a broken link hands that group to a
  // node without one. True: it has, or this is such a node, so nothing else may move the group.
  bool PlaceControlGroup(const std::vector<raft::GroupStatus>& groups, absl::Duration now);
  // A follower that reaches all nodes, even if it is store-only or overloaded; 0: there is none.
  NodeId FullyConnectedFollower(const raft::GroupStatus& group) const;
  // Asks the leaders of PartialFailover::NoteDeparted()'s groups to retry, by the next heartbeat.
  void RequestRetries(const std::vector<raft::GroupStatus>& groups, const LeaderFaults& faults,
                      absl::Duration now);
  // True: a group was handed over.
  bool FailOver(const std::vector<raft::GroupStatus>& groups, const LeaderFaults& faults,
                absl::Duration now);
  // Hands over for load, and brings home.
  void Place(std::vector<raft::GroupStatus> groups, absl::Duration now);
  // The node was heard from lately; nullopt: it was not.
  std::optional<HeardBeat> HeardLately(NodeId node) const;
  // Whether the leader that this replica knows can be taken to lead still.
  bool TrustsLeader(const raft::GroupStatus& group) const;
  // Brings the members of groups led here one step nearer to what the control group wants.
  void ChangeMembers(const std::vector<raft::GroupStatus>& groups);
  void RecordReplaced(const raft::GroupStatus& control, const std::vector<NodeRow>& wanted);
  // No group of which anybody knows has `node`, but for the control group.
  bool LeftQueueGroups(NodeId node, const std::vector<raft::GroupStatus>& groups) const;
  // What was moved, and why last.
  void FillMoves(peer_call::Beat* beat) const;
  void FillFaults(peer_call::Fitness* fitness) const;
  void HandOverLed(const std::vector<raft::GroupStatus>& groups);
  // The best other voter to lead; 0: none is fit. `willing_only`: none that is loaded or so.
  // `among`: only one of these, unless it is empty.
  NodeId BestFollower(const raft::GroupStatus& group, bool willing_only,
                      const std::set<NodeId>& among = {}) const;
  // It was heard from lately, stays, trusts its clock, knows a policy, can deliver, has no broken
  // link or stalled replica, and neither is overloaded nor was lately.
  bool MayTake(NodeId node) const;
  // By its last heartbeat, however old.
  bool IsStoreOnly(NodeId node) const;
  // Store-only nodes are home to no group.
  NodeId HomeAmongServing(const raft::GroupStatus& group) const;
  // It says that it does not stand for election, or that it would hand the group back.
  bool Refuses(NodeId node) const;

  const Parts parts_;
  const Options options_;
  const absl::Time started_;
  std::atomic<bool> draining_{false};
  std::atomic<int> drain_marks_{0};
  std::atomic<bool> beginning_{false};
  bool was_current_ = true;  // At the last look.
  bool begun_ = false;
  std::atomic<bool> has_old_member_{false};
  std::string level_obstacle_;
  uint32_t seed_judged_at_ = 0;  // The level; 0: never.
  bool seed_is_usable_ = false;
  std::atomic<bool> recording_{false};
  absl::Duration next_balance_;
  absl::Duration next_beginning_;
  bool clock_off_ = false;
  std::optional<absl::Duration> leading_since_;  // Until the clock is compared.
  const absl::Duration started_since_boot_ = parts_.clock.SinceBoot();
  TransferGrace grace_;
  std::string cannot_lead_;
  raft::Divergences diverged_;                 // Already logged.
  std::map<NodeId, BrokenLink> broken_links_;  // At the last look.
  std::optional<GroupId> indirect_group_;      // Takes mail if no leader is reached directly.
  mutable Mutex mutex_;
  std::set<NodeId> unreachable_ ABSL_GUARDED_BY(mutex_);
  std::set<NodeId> stalled_ ABSL_GUARDED_BY(mutex_);
  bool own_link_fault_ ABSL_GUARDED_BY(mutex_) = false;
  PartialFailover failover_ ABSL_GUARDED_BY(mutex_);
  LeaderPlacement placement_ ABSL_GUARDED_BY(mutex_);
  struct HandedOver {
    absl::Time at;
    GroupId group;
    std::string reason;
  };
  // The last one for load.
  std::optional<HandedOver> handed_over_ ABSL_GUARDED_BY(mutex_);
  std::vector<NodeRow> nodes_ ABSL_GUARDED_BY(mutex_);
  uint64_t nodes_version_ ABSL_GUARDED_BY(mutex_) = 0;
  // Groups whose change has no answer yet.
  std::set<GroupId> changing_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::node
