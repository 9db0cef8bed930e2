// node/runtime/dispatch/queue_groups.h
// QueueGroups holds this node's queue groups: each group's state machine and leader duties
// (GroupDuties), and their shared state: the attempts, their bounds, and the node's shares of
// destination limits.
//
// Threads:  owned by the apply context. size(), boot_id(), HandOver(), RetryUnreached(), Drain(),
//           AskIdle(), Serve(), attempts_running() and the calls made by attempts may come from
//           other threads.
// Lifetime: everything in Parts outlives Close(), which is called after all threads have stopped
//           and before the io contexts are destroyed. It destroys the members that have timers or
//           callbacks there. Attempts left in the io contexts still point to gates and shares, so
//           those are destroyed with this object, after the io contexts.
#pragma once

#include <absl/time/time.h>

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/context.h"
#include "base/random.h"
#include "base/status.h"
#include "node/common/metrics.h"
#include "node/common/node_metrics.h"
#include "node/common/node_mutation.h"
#include "node/config/settings.h"
#include "node/outbound/delivery/attempt_edges.h"
#include "node/outbound/delivery/attempt_runner.h"
#include "node/outbound/delivery/own_hosts.h"
#include "node/outbound/limits/share_exchange.h"
#include "node/outbound/outcomes/recent_successes.h"
#include "node/outbound/paths/connect_fault_monitor.h"
#include "node/replication/control/feature_level.h"
#include "node/replication/control/policy.h"
#include "node/replication/control/records.h"
#include "node/replication/env/node_env.h"
#include "node/replication/groups/groups.h"
#include "node/replication/groups/leader_table.h"
#include "node/replication/peers/peer_gate.h"
#include "node/replication/peers/peers.h"
#include "node/runtime/dispatch/applied_batch.h"
#include "node/runtime/dispatch/attempt_gate.h"
#include "node/runtime/dispatch/attempt_notes.h"
#include "node/runtime/dispatch/group_duties.h"
#include "node/runtime/dispatch/queue_machine.h"
#include "node/security/outbound_auth/provider_auth_gate.h"
#include "raft/host/group_host.h"
#include "raft/storage/store.h"

namespace holdfast::node {

class RouteFallbacks;
class StallMonitor;

class OutageStatus;
class Pools;
class TableStore;

class QueueGroups final : public IntentRecorder {
 public:
  struct Parts : NodeEnv {
    raft::GroupHost& host;
    const raft::Store& store;
    LeaderTable& leaders;
    NodeMetrics& metrics;
    AttemptNotes& notes;
    OwnHostRegistry& own_hosts;
    std::function<std::string()> next_queue_id;
    AppliedListener* applied = nullptr;  // Observes what all groups apply. May be null.
    // Outages of primaries are handled if both are set.
    TableStore* tables = nullptr;
    OutageStatus* outages = nullptr;
  };
  struct Options {
    NodeId self;
    std::string hostname;
    uint32_t queue_groups = 0;
    uint64_t boot_id = 0;  // Identifies this run of the node.
    AttemptSettings attempts;
    absl::Duration submission_max = absl::Hours(2);  // See DutyOptions.
    absl::Duration lease;                            // See LeaderLease.
    NodeMutation mutation = NodeMutation::kNone;
    // Inserts an observer between attempts and their intents. May be null.
    std::function<std::unique_ptr<IntentRecorder>(IntentRecorder&)> watch_intents = nullptr;
    absl::Duration election_min;
    std::shared_ptr<DotNotes> dot_notes;  // May be null.
  };

  // `rng` seeds the random choices of schedulers, retries and attempts.
  QueueGroups(const Parts& parts, const Options& options, AttemptEdges edges, Random& rng);
  ~QueueGroups() override;

  uint32_t size() const { return options_.queue_groups; }
  uint64_t boot_id() const { return shares_.boot_id(); }
  raft::StateMachine& Machine(GroupId group) { return *machines_.at(Place(group)); }
  // kUnimplemented: a group is at a state version that this build does not support.
  absl::Status Load() const;

  // Serves peers' requests for running attempts, shares and probes. Call before the gate is opened.
  void Serve(PeerGate& gate);

  // See GroupDuties.
  void HandOver(GroupId group, NodeId target);
  void RetryUnreached(GroupId group);
  // Starts no new attempts. Attempts that have not sent their final dot end as not sent.
  void Drain();
  // Blocks, and returns whether no attempt is running or waiting to be recorded. Also false on
  // timeout, as when the node has stopped.
  bool AskIdle(absl::Duration timeout) const;
  void Close();

  void RecordIntent(const AttemptTask& task, std::function<void(absl::Status)> done) override;
  bool HasIntent(const AttemptTask& task) override;
  void ConfirmLeadership(const AttemptTask& task, std::function<void(absl::Status)> done) override;

  // Whether this node leads the group and is not attempting any unit of the message. Call in the
  // apply context.
  bool LetsWait(GroupId group, const queue::QueueId& message) const {
    return duties_.at(Place(group))->LetsWait(message);
  }
  bool idle() const;
  ShareExchange& shares() { return shares_; }
  const AttemptGate& gate() const { return gate_; }
  // Thread-safe.
  const ProviderAuthGate& logins() const { return logins_; }
  const RefusalReports& refusals() const { return *refusals_; }
  const OutageStatus* outage_status() const { return parts_.outages; }  // May be null.
  ConnectFaultMonitor& connect_faults() { return connect_faults_; }
  Pools& pools() { return *pools_; }
  // Thread-safe. Announces the pool addresses that this node holds, and its use of receivers.
  void AddToBeat(peer_call::Beat* beat) const;

  // See AttemptRunner.
  void Probe(RouteProbeTask task, std::function<void(RouteProbeReport)> done) {
    runner_->Probe(std::move(task), std::move(done));
  }
  // Valid until Close().
  AttemptRunner& runner() { return *runner_; }
  // Null without `tables`. Valid until Close().
  SendCheck* send_check() { return send_check_.get(); }
  uint32_t attempts_running() const { return runner_->running(); }
  // The registry must not be read after this object is destroyed.
  void AddGauges(MetricRegistry& registry) const;

 private:
  static size_t Place(GroupId group) { return group.value() - 1; }
  ShareExchange::Parts ShareParts();
  ConnectFaultMonitor::Parts ConnectFaultParts();
  void MakePools(const AttemptEdges& edges);
  void MakeStallMonitor();
  void MakeOutageService();
  void MakeDuties(Random& rng);
  void AddDuties();

  const Parts parts_;
  const Options options_;
  AttemptGate gate_;
  AttemptGate suspects_gate_{1, 1};  // One at a time.
  ShareExchange shares_;
  ProviderAuthGate logins_;
  ConnectFaultMonitor connect_faults_;
  RecentSuccesses successes_;
  std::unique_ptr<Pools> pools_;
  std::unique_ptr<SourceAssignment> sources_;
  std::unique_ptr<ReceiverPermits> receivers_;
  std::unique_ptr<IntentRecorder> watch_;
  std::unique_ptr<AttemptRunner> runner_;
  std::unique_ptr<RouteFallbacks> fallbacks_;
  std::unique_ptr<StallMonitor> stalls_;
  std::unique_ptr<OutageService> outages_;
  std::unique_ptr<AttemptJudge> judge_;
  std::unique_ptr<SendCheck> send_check_;
  std::unique_ptr<RefusalReports> refusals_;
  // Index i belongs to queue group i + 1.
  std::vector<std::unique_ptr<GroupDuties>> duties_;
  std::vector<std::unique_ptr<QueueMachine>> machines_;
};

}  // namespace holdfast::node
