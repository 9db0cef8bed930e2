// node/runtime/cluster/cluster_verbs.h
// ClusterVerbs carries out what an operator asks of a node as a member of its cluster: look, hand a
// group over, drain and come back.
// Threads:  thread-safe; called on gRPC's threads, which wait here.
// Lifetime: everything in Parts outlives it.
#pragma once

#include <absl/time/time.h>

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/context.h"
#include "base/status.h"
#include "node/common/cluster_health.h"
#include "node/replication/control/feature_level.h"
#include "node/replication/env/node_env.h"
#include "node/replication/env/node_health.h"
#include "node/replication/groups/groups.h"
#include "node/replication/peers/peer_gate.h"
#include "node/replication/peers/peer_room.h"
#include "node/runtime/cluster/cluster_duties.h"
#include "node/runtime/cluster/cluster_view.h"
#include "node/runtime/cluster/level_choice.h"
#include "node/runtime/cluster/members.h"
#include "node/runtime/dispatch/queue_groups.h"
#include "proto/admin.pb.h"
#include "proto/command.pb.h"
#include "raft/host/group_host.h"
#include "raft/storage/store.h"

namespace holdfast::node {

class ClusterVerbs {
 public:
  struct Parts : NodeEnv {
    ClusterDuties& cluster;
    PeerRoom& room;
    const raft::Store& store;
    QueueGroups& queues;
    absl::Duration drain_deadline;
    // Stops and starts the taking of mail at command boundaries; see smtp::Listener::SetPaused().
    std::function<void(bool)> pause_listener;
    std::function<void()> end_sessions;  // smtp::Listener::EndSessions().
    std::function<size_t()> sessions;
    uint16_t admin_port = 0;  // 0: none.
    peer_call::Ports ports = {};
    // Names a member that has sent no heartbeat since this node started.
    std::function<std::string(uint64_t node_id)> stored_hostname = {};
  };

  explicit ClusterVerbs(const Parts& parts) : parts_(parts) {}

  // By status heartbeats, which are up to a second old.
  absl::Status Status(admin::ClusterStatusResponse* response) const;
  // The same for a command that decides about safety. It asks each node, and counts one that does
  // not answer within two seconds as down.
  absl::Status AskNodes(admin::ClusterStatusResponse* response) const;
  // What the cluster has agreed to speak, as far as this node knows.
  uint32_t feature_level() const { return parts_.level.agreed(); }
  // What the other nodes told last.
  const BeatTable& beats() const { return parts_.room.beats(); }

  // Of this node's replicas, each at a moment of its own. kDeadlineExceeded: not all were read.
  absl::Status Checksums(absl::Time deadline, admin::ClusterChecksumsResponse* response) const;

  // Until somebody else leads or `deadline` (Clock::Now()) has passed.
  absl::Status Transfer(const admin::ClusterTransferRequest& request, absl::Time deadline,
                        admin::ClusterTransferResponse* response);

  // Adds a node, and waits until it votes in every group. It goes on without the caller.
  absl::Status Join(const admin::ClusterJoinRequest& request, const std::string& actor,
                    absl::Time deadline, admin::ClusterMembersResponse* response);
  // Removes one, and waits until no group has it.
  absl::Status Remove(const admin::ClusterRemoveRequest& request, const std::string& actor,
                      absl::Time deadline, admin::ClusterMembersResponse* response);

  // Raises the cluster's feature level as far as all members speak, or to what was asked for, and
  // waits until the queue groups have followed. They do so without the caller, too.
  absl::Status RaiseLevel(const admin::ClusterRaiseLevelRequest& request, const std::string& actor,
                          absl::Time deadline, admin::ClusterRaiseLevelResponse* response);

  // Nodes may ask to begin (Admit()). Before the gate is opened.
  void Serve(PeerGate& gate);
  // For a node that asks to begin: has the control group agree; `done` gets the nodes that joined.
  void Admit(NodeId node, const std::string& token,
             std::function<void(absl::StatusOr<peer_call::Answer>)> done);

  // Once the node leads nothing and nothing is under way, or the time is up; the node stays
  // drained. Sessions that are open at the deadline get 421.
  absl::Status Drain(const admin::NodeDrainRequest& request, absl::Time deadline,
                     admin::NodeDrainResponse* response);
  absl::Status Undrain();

  // The node stops: nobody waits here any more, and nothing that it does for that is undone.
  void SetStopping() { stopping_.store(true); }

 private:
  absl::Status StatusBy(std::map<NodeId, HeardBeat> heard,
                        admin::ClusterStatusResponse* response) const;
  // JudgeNodeCommand() by AskNodes(). If the command is allowed, calls `act` while a drain is still
  // marked (ClusterDuties::MarkDrain()).
  absl::StatusOr<std::string> Judge(NodeCommand command, NodeId node, bool force,
                                    absl::Time deadline,
                                    const std::function<void()>& act = nullptr) const;
  // Until HasHandedOver(), and no session is open.
  bool AwaitIdle(absl::Time until) const;
  // The node leads no group, and runs no attempt.
  bool HasHandedOver() const;
  // ProposeAndWait() in the control group; kDeadlineExceeded: not known in time.
  absl::Status Decide(command::Command command, absl::Time deadline);
  // Whether every group can spare it, by the list of that version.
  absl::Status MayRemoveNow(NodeId node, uint64_t* version) const;
  // With this node, ascending. From the applied state, because the connections follow later.
  std::vector<NodeId> Members() const;
  // Updates the connections, so that a removed node is refused once the caller has its answer.
  void UpdateConnections() const;
  // Counts how far the groups are, until `done` says that it is enough.
  absl::Status AwaitMembers(NodeId node, NodeId replaced, bool leaving, absl::Time deadline,
                            admin::ClusterMembersResponse* response) const;
  std::vector<SpokenLevels> SpokenByMembers(uint64_t* list_version = nullptr) const;
  // Queue groups whose state version is that or more, by this node's replicas.
  size_t GroupsAt(uint32_t level) const;
  absl::Status AwaitLevel(uint32_t level, absl::Time deadline,
                          admin::ClusterRaiseLevelResponse* response) const;
  absl::Status BeginTransfer(GroupId group, NodeId leader, NodeId target);
  // Asks the apply context for it, so that rows and mark are of one moment.
  absl::StatusOr<std::unique_ptr<raft::StateView>> OpenView(GroupId group) const;

  const Parts parts_;
  std::atomic<bool> stopping_{false};
};

}  // namespace holdfast::node
