// raft/host/host_impl.h
// The state behind GroupHost. Private to raft/host.
// Threads: see GroupHost, and the comments on the members.
#pragma once

#include <atomic>
#include <map>
#include <set>
#include <utility>

#include "base/mutex.h"
#include "raft/host/body_budget.h"
#include "raft/host/body_mender.h"
#include "raft/host/group_host.h"
#include "raft/host/history_check.h"
#include "raft/host/inbox.h"
#include "raft/host/offer_room.h"
#include "raft/host/outbox.h"
#include "raft/host/progress_watch.h"
#include "raft/host/replica.h"
#include "raft/host/snapshot_intake.h"
#include "raft/host/snapshot_source.h"
#include "raft/host/status_board.h"
#include "raft/storage/group_commit.h"

namespace holdfast::raft {

// Tasks in the contexts hold the Impl, so it outlives the last of them. `closed_` ends their work.
class GroupHost::Impl final : public ReplicaEffects,
                              public IntakeEffects,
                              public std::enable_shared_from_this<GroupHost::Impl> {
 public:
  Impl(const GroupHostOptions& options, GroupHostContexts contexts, raft::Store& store,
       Transport& transport, const Clock& clock, StateMachineSource machine_of);

  absl::Status Start();
  void Stop();
  void Abandon();
  bool manual() const { return contexts_.raft.InContext(); }
  bool stopped() const;

  void Propose(GroupId group, Proposal proposal, ProposeCallback done);
  void ProposeConfChange(GroupId group, const ConfChange& change, ProposeCallback done);
  void Tick();
  void Read(GroupId group, AskedRead read);
  void ReceiveAll(std::vector<GroupMessage> messages);
  AckMemory& promises() { return promises_; }
  BodyBudget& budget() { return *budget_; }
  absl::Status Greeted(NodeId peer, const std::vector<Acknowledgement>& promised);
  absl::Status FillBodies(GroupId group, Message& message);
  absl::StatusOr<std::unique_ptr<FetchSource>> OpenFetch(NodeId peer, std::string_view request);
  // Runs `act` for the group's replica in the raft context.
  void WithReplica(GroupId group, std::function<void(Replica&)> act);
  void WithReplicas(std::function<void(Replica&)> act);
  const StatusBoard& statuses() const { return statuses_; }
  BodyMender& mender() { return *mender_; }

  void Send(GroupId group, Message message) override;
  void Store(StorageTask task) override;
  void Apply(GroupId group, std::shared_ptr<ApplyJob> job) override;
  void TellLeader(GroupId group, bool leader, Term term) override;
  void WantSnapshot(GroupId group, NodeId from, Term term) override {
    intake_.Want(group, from, term);
  }
  void SnapshotInstalled(GroupId group, LogIndex index) override;
  void SnapshotDropped(GroupId group) override { intake_.Over(group, /*installed=*/false); }
  absl::Duration LastAsked(NodeId peer, GroupId group) const override {
    return sources_->LastAsked(peer, group);
  }

  const StateMachine& MachineOf(GroupId group) override { return Find(group)->machine(); }
  void Later(std::function<void()> act) override { PostToRaft(std::move(act)); }
  void GivePulled(PulledSnapshot pulled) override;
  void Collect(GroupId group) override;

 private:
  void Wake() ABSL_EXCLUSIVE_LOCKS_REQUIRED(inbox_mutex_);
  void PostToRaft(std::function<void()> act);

  // In the raft context.
  void ReadInbox();
  void TickReplicas();
  void WatchProgress();
  // False: the message must not reach its replica.
  bool Admit(GroupId group, Message& message);
  void PublishHealth();
  void TakeStored(std::vector<StorageTask>& tasks);
  // After each task.
  void EndTask();
  void Publish(Replica& replica);
  void StopIfIdle(bool force);
  void SendOutbox();
  Replica* Find(GroupId group);
  // Members but this node, the leader first.
  std::vector<NodeId> OthersOf(GroupId group) const;

  const GroupHostOptions options_;
  const GroupHostContexts contexts_;
  raft::Store& store_;
  Transport& transport_;
  const Clock& clock_;
  const StateMachineSource machine_of_;

  OfferRoom room_;
  const std::shared_ptr<BodyBudget> budget_ = std::make_shared<BodyBudget>();

  // Filled by Start(), which sets started_; not changed afterwards.
  std::map<GroupId, std::unique_ptr<Replica>> replicas_;
  // In the raft context: what goes out soon, and the groups whose status changes with this task.
  Outbox outbox_;
  bool sending_ = false;
  std::set<GroupId> changed_;
  std::shared_ptr<GroupCommit> commits_;
  const std::shared_ptr<BodyMender> mender_;
  const std::shared_ptr<SnapshotSources> sources_;
  std::atomic<bool> started_{false};
  AckMemory promises_;                 // Of others, to this node.
  std::atomic<bool> amnesiac_{false};  // The store forgot a promise: nothing may be said any more.

  Mutex inbox_mutex_;
  Inbox inbox_ ABSL_GUARDED_BY(inbox_mutex_);
  bool inbox_awake_ ABSL_GUARDED_BY(inbox_mutex_) = false;
  bool refusing_ ABSL_GUARDED_BY(inbox_mutex_) = false;  // Stop() began.

  // Owned by the raft context.
  SnapshotIntake intake_;
  ProgressWatch progress_{options_};
  HistoryCheck history_{store_, options_.diverged};
  bool stopping_ = false;
  int ticks_since_witness_ = 0;
  int heartbeat_phase_ = 0;
  std::atomic<bool> closed_{false};
  std::atomic<bool> tick_waiting_{false};

  StatusBoard statuses_;
  mutable Mutex stopped_mutex_;
  CondVar stopped_changed_;
  bool stopped_ ABSL_GUARDED_BY(stopped_mutex_) = false;
};

}  // namespace holdfast::raft
