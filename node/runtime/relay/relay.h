// node/runtime/relay/relay.h
// Relay is the part of a node that is the same in the daemon and in the simulation: it connects the
// modules below it. RelayEdges supplies the rest: disks, networks, threads, time and randomness.
//
//   Relay relay(settings, state, edges, options);
//   relay.Load(); host.Start(); relay.Serve(gate); ... relay.env().duties.Tick(); ...
//   relay.Stop(); host.Stop();   // then all threads stop, those of the io contexts too
//   relay.End(); relay.Close();  // then the io contexts end, then ~Relay
//
// Threads:  Tick() from the node's ticker, the rest of the above from one thread, in this order.
//           Each component documents its own threading rules.
// Lifetime: settings and state outlive it, and the edges outlive Close(). Submissions and attempts
//           are destroyed with the io contexts, between Close() and the destructor.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>

#include "base/clock.h"
#include "base/context.h"
#include "base/random.h"
#include "base/status.h"
#include "node/backup_mx/hosted/hosted_recipients.h"
#include "node/backup_mx/kept/copy_sweeper.h"
#include "node/common/guarded_clock.h"
#include "node/common/node_mutation.h"
#include "node/config/settings.h"
#include "node/inbound/health/load_watch.h"
#include "node/inbound/replay/replay_guard.h"
#include "node/inbound/submit/submit_path.h"
#include "node/outbound/delivery/attempt_edges.h"
#include "node/outbound/delivery/own_hosts.h"
#include "node/replication/control/feature_level.h"
#include "node/replication/env/node_env.h"
#include "node/replication/groups/routed_groups.h"
#include "node/replication/peers/peer_gate.h"
#include "node/replication/peers/peers.h"
#include "node/replication/tables/table_store.h"
#include "node/runtime/cluster/cluster_duties.h"
#include "node/runtime/cluster/control_machine.h"
#include "node/runtime/cluster/membership_watch.h"
#include "node/runtime/dispatch/applied_batch.h"
#include "node/runtime/dispatch/attempt_notes.h"
#include "node/runtime/dispatch/queue_groups.h"
#include "node/runtime/relay/relay_state.h"
#include "proto/peer_call.pb.h"
#include "raft/host/group_host.h"
#include "raft/storage/store.h"

namespace holdfast::node {

class ActionAnnouncer;
class AutomaticActions;
class DeadLetterDuties;
class MailingDuties;
class RebuildDuties;

struct RelayEdges {
  raft::GroupHost& host;
  const raft::Store& store;
  Peers& peers;
  Context& apply;
  Context& timers;
  Context& background;
  const Clock& clock;
  // Its owner registers its duty, because it measures the machine's threads and disk.
  LoadWatch& load;
  AttemptEdges attempts;
  AttemptNotes& notes;
  OwnHostRegistry& own_hosts;
  // Identifies this incarnation of the node.
  uint64_t boot_id = 0;
  Random rng;
  AppliedListener* applied = nullptr;  // See QueueGroups::Parts.
  GuardedClock* guard = nullptr;       // See ClusterDuties::Parts.
};

struct RelayOptions {
  uint32_t queue_groups = 0;
  // This node took part in its cluster before.
  bool restarted = false;
  // See ClusterDuties::Options.
  std::string seed_policy_text;
  uint32_t first_level = kFirstFeatureLevel;
  std::function<void()> on_begun = [] {};
  // See MembershipWatch::Options.
  std::set<NodeId> recovered_members;
  std::function<void(const Exclusion&)> store_exclusion = [](const Exclusion&) {};
  NodeMutation mutation = NodeMutation::kNone;
  TableStore::Options tables;
  Context* table_reads = nullptr;  // See TableStore::Parts::reads.
  // See QueueGroups::Options.
  std::function<std::unique_ptr<IntentRecorder>(IntentRecorder&)> watch_intents = nullptr;
  std::shared_ptr<DotNotes> dot_notes;
};

class Relay {
 public:
  Relay(const NodeSettings& settings, RelayState& state, RelayEdges edges,
        const RelayOptions& options);
  ~Relay();

  raft::StateMachine& Machine(GroupId group);
  // kUnimplemented: a group is at a feature level that this build does not support.
  absl::Status Load();
  // Starts serving other nodes' requests, and listening to them. Call before the gate is opened.
  void Serve(PeerGate& gate);
  // This node's status, for the other nodes.
  peer_call::Beat MakeBeat() const;

  // From now on, refuses requests that wait for a leader or for a duplicate submission check.
  void Stop();
  // Call before the host is destroyed. No further requests are made to it.
  void End();
  // Releases everything that has callbacks or timers in the io contexts.
  void Close();

  const NodeEnv& env() const { return env_; }
  RoutedGroups& groups() { return groups_; }
  TableStore& tables() { return tables_; }
  HostedRecipients& recipients() { return recipients_; }
  SubmitPath& submit() { return submit_; }
  const SubmitPath& submit() const { return submit_; }
  ReplayGuard& replays() { return *replays_; }
  QueueGroups& queues() { return queues_; }
  const QueueGroups& queues() const { return queues_; }
  AutomaticActions& actions();
  ControlMachine& control() { return *control_; }
  ClusterDuties& cluster() { return *cluster_; }
  const ClusterDuties& cluster() const { return *cluster_; }
  const RebuildDuties& rebuilds() const { return *rebuilds_; }

 private:
  ProposalGuard proposals_;
  RoutedGroups groups_;
  Duties duties_;
  const NodeEnv env_;
  TableStore tables_;
  HostedRecipients recipients_;
  TableWatch hosted_watch_;
  std::unique_ptr<ReplayGuard> replays_;
  SubmitPath submit_;
  std::unique_ptr<ControlMachine> control_;
  QueueGroups queues_;
  std::unique_ptr<CopySweeper> copies_;
  std::unique_ptr<DeadLetterDuties> dead_letters_;
  std::unique_ptr<MailingDuties> mailings_;
  std::unique_ptr<ActionAnnouncer> announcer_;
  std::unique_ptr<ClusterDuties> cluster_;
  std::unique_ptr<RebuildDuties> rebuilds_;
  PeerGate* gate_ = nullptr;  // From Serve() on.
  std::unique_ptr<MembershipWatch> membership_;
};

}  // namespace holdfast::node
