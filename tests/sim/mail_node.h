// tests/sim/mail_node.h
// MailNode is what a node has around its group host, in one life of a HostNode: the product's
// Relay. Only its edges are simulated: remotes and DNS (MailRemotes), calls of peers (HostNetwork),
// time, and the threads, which are lanes of the HostNode. Attempts and submissions run in one
// io context, which is polled.
// Threads: one. Lifetime: one life of the HostNode, which outlives it.
#pragma once

#include <boost/asio/io_context.hpp>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/random.h"
#include "node/backup_mx/verify/verifier.h"
#include "node/common/guarded_clock.h"
#include "node/common/node_mutation.h"
#include "node/config/settings.h"
#include "node/inbound/health/load_watch.h"
#include "node/outbound/delivery/own_hosts.h"
#include "node/outbound/limits/destination_limits.h"
#include "node/replication/control/feature_level.h"
#include "node/replication/peers/peer_gate.h"
#include "node/runtime/cluster/level_choice.h"
#include "node/runtime/dispatch/attempt_notes.h"
#include "node/runtime/relay/relay.h"
#include "node/runtime/relay/relay_state.h"
#include "proto/admin.pb.h"
#include "proto/command.pb.h"
#include "smtp/stream/connector.h"
#include "smtp/stream/tls_context.h"
#include "tests/sim/host_network.h"
#include "tests/sim/host_node.h"
#include "tests/sim/mail_checker.h"
#include "tests/sim/mail_remotes.h"
#include "tests/sim/policy_checker.h"

namespace holdfast::raft_test {

inline constexpr char kPooledStream[] = "pooled";

// What is equal for all nodes and lives.
struct MailCluster {
  MailCluster(MailChecker& account, MailRemotes& world) : checker(account), remotes(world) {}

  MailChecker& checker;
  MailRemotes& remotes;
  uint32_t queue_groups = 1;
  node::TimingSettings timing;
  node::AttemptSettings attempts;
  node::TableStore::Options tables;
  bool verifies = false;  // Nodes have a Verifier.
  uint64_t submission_memory_bytes = uint64_t{4} << 20;
  std::string policy_text;
  // Node N offers 192.0.2.N to all, and mail is put into kPooledStream once the policy has it.
  bool pools = false;
  std::function<void()> on_tunnel = [] {};
  std::function<void(GroupId)> on_snapshot = [](GroupId) {};  // A node has installed one.
  std::string notes_directory;
  bool has_dot_notes = false;                     // Their files stay in that directory.
  uint32_t first_level = node::kBuildLevels.max;  // Below the minimum, the nodes raise it to that.
  // Not null: conversations go by their node's own clock, which may drift, and the rest by this.
  const Clock* timers = nullptr;
  // For a node that acts by the default policy, before it has heard of the cluster's.
  std::shared_ptr<const smtp::TlsContext> tls;
  node::NodeMutation mutation = node::NodeMutation::kNone;
  // What the build on the node's machine speaks.
  std::function<node::LevelRange(NodeId)> speaks = [](NodeId) { return node::kBuildLevels; };
  std::function<void(HostNode& node, const absl::Status& why)> on_amnesia =
      [](HostNode&, const absl::Status&) {};
  // An attempt wants its intent recorded.
  std::function<void(HostNode& node, GroupId group)> on_intent = [](HostNode&, GroupId) {};
  std::shared_ptr<PolicyChecker> policies = std::make_shared<PolicyChecker>();
};

// A new directory for MailCluster::notes_directory, which the caller removes.
std::string MakeNotesDirectory();
// For a HostNode with a MailNode inside. Both arguments outlive the node.
HostNode::Links MailLinks(HostNetwork& network, MailRemotes& remotes);

class MailNode final : public NodeInside {
 public:
  // `peers`: the other nodes of its node file.
  MailNode(HostNode& node, const MailCluster& cluster, const std::vector<NodeId>& peers,
           uint64_t seed);
  ~MailNode() override;

  raft::StateMachine& Machine(GroupId group) override;
  bool MayBegin() const override { return may_begin_; }
  void Begin() override;
  void Tick() override;
  void End() override;
  void OnClosed(NodeId peer) override { gate_.OnClosed(peer); }
  void OnCall(NodeId peer, std::string request, raft::CallReply reply) override;
  void AfterApply() override { WakeIo(); }
  void WakeIo();  // Runs the coroutines that can proceed.

  // The clock that the relay uses.
  const Clock& clock() const { return clock_; }
  // It takes mail. Fails the seed if it does so under an outdated policy.
  bool ready() const;
  // One message, from beginning to end; `done` is not called when the life ends before.
  void Submit(std::shared_ptr<const smtp::Envelope> envelope,
              std::vector<std::shared_ptr<const std::string>> pieces, smtp::FinalFacts facts,
              std::function<void(absl::StatusOr<std::string>)> done);
  // What the client does after its 250: it goes on, or is not heard any more.
  void GoesOn(const std::string& queue_id) { relay_->submit().Confirmed(queue_id); }
  void HangsUp(const std::string& queue_id) { relay_->submit().Unconfirmed(queue_id); }
  bool leads(GroupId group) const { return state_.leaders.Leads(group); }
  const node::FeatureLevel& level() const { return state_.level; }
  node::RelayState& state() { return state_; }
  node::PeerGate& gate() { return gate_; }
  node::HostedRecipients& recipients() { return relay_->recipients(); }
  node::ConnectFaultState outbound() { return relay_->queues().connect_faults().State(); }
  node::TableStore& tables() { return relay_->tables(); }
  std::vector<NodeId> AllMembers() const;
  std::vector<node::SpokenLevels> WhatMembersSpeak() const;
  // What `holdfast cluster status` would get from this node, without the queue.
  admin::ClusterStatusResponse ClusterStatus();
  void HandOver(GroupId group, NodeId target);
  // An operator's drain: all groups go to others, until TakePartAgain().
  void Drain() { relay_->cluster().HandOverAll(); }
  void TakePartAgain() { relay_->cluster().TakePartAgain(); }
  // As an operator does it, whoever leads the control group.
  void ApplyPolicy(const std::string& text);
  // 0: none of the cluster's yet.
  uint32_t connections_per_destination() const {
    return node::LimitsOf(*state_.policy.Current(), "any.test").concurrency_max;
  }
  uint64_t policy_version() const { return state_.policy.Current()->version(); }
  // Has the control group decide; `done` is not called when the life ends before.
  void Decide(command::Command command, std::function<void(const absl::Status&)> done);
  // Nodes that were added or removed, as far as this node has applied that.
  std::vector<node::NodeRow> members(uint64_t* version) const {
    return relay_->cluster().nodes(version);
  }
  // Members that it would call, with itself.
  std::vector<NodeId> nodes() const;
  bool Knows(NodeId peer) const;
  // As one that was removed.
  bool Refuses(NodeId peer) const;
  // What the next look at the disk says.
  void SetFreeBytes(uint64_t bytes);
  // Nothing of a message or an attempt is left in memory; otherwise what is.
  std::string Leftovers() const;
  // Of each destination: connections that are open or being opened here, wanted and allowed.
  std::string Shares();

 private:
  class Watched;
  class WatchedFence;
  class SimPeers;

  void CheckBounds();
  // The node `acts` now, so it must have every policy that was in effect anywhere at `known_at`.
  void CheckPolicy(const char* acts, absl::Duration known_at) const;
  // The start of this life, or the end of its last long pause.
  absl::Duration ResumedAt() const;
  void MakeVerifier();
  void OnForeignLevel();
  node::RelayEdges Edges(Random luck);

  HostNode& node_;
  const MailCluster& cluster_;
  const uint64_t boot_id_;
  const node::NodeSettings settings_;
  node::GuardedClock guard_;
  const Clock& clock_;  // `guard_`, unless a mutation removes it.
  const absl::Duration started_at_ = node_.shared().loop.now();
  absl::Duration resumed_at_ = started_at_;
  absl::Duration ticked_at_ = started_at_;
  bool ended_ = false;
  bool may_begin_ = true;
  bool meets_foreign_ = false;  // It applies nothing more.
  bool io_waits_ = false;

  InlineContext at_once_;  // The timers and background contexts.
  node::RelayState state_;
  node::PeerGate gate_;
  std::unique_ptr<SimPeers> peers_;
  std::unique_ptr<node::AttemptNotes> notes_;
  std::unique_ptr<node::OwnHostRegistry> own_hosts_;
  std::unique_ptr<node::LoadWatch> load_;
  std::unique_ptr<smtp::Connector> connector_;
  std::unique_ptr<node::Relay> relay_;              // Ends after the io context: see its header.
  std::unique_ptr<node::SenderRateLimiter> rates_;  // Null without `verifier_`.
  std::unique_ptr<node::Verifier> verifier_;
  boost::asio::io_context io_{1};
  std::map<GroupId, std::unique_ptr<Watched>> watched_;
};

}  // namespace holdfast::raft_test
