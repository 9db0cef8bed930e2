// node/runtime/dispatch/queue_machine.h
// QueueMachine is the state machine of a queue group: it feeds committed commands to QueueState
// with the group's rows as tables, ends the lives of bodies, and tells the leader's duties and the
// logs what happened once a batch is written.
// Threads:  owned by the apply context.
// Lifetime: what it is given outlives the host's Stop(). The listener may be null.
// Errors:   a command that this build does not know, a state version that it does not speak
//           (FeatureLevel), and rows that can't be read, end the process.
#pragma once

#include <vector>

#include "node/replication/control/feature_level.h"
#include "node/replication/groups/leader_table.h"
#include "node/runtime/dispatch/applied_batch.h"
#include "node/runtime/dispatch/event_log.h"
#include "node/runtime/dispatch/group_duties.h"
#include "queue/state/message_cache.h"
#include "queue/state/queue_state.h"
#include "raft/host/state_machine.h"

namespace holdfast::node {

class QueueMachine final : public raft::StateMachine {
 public:
  QueueMachine(GroupId group, GroupDuties& duties, LeaderTable& leaders, NodeMetrics& metrics,
               const FeatureLevel& level, AppliedListener* listener)
      : group_(group),
        state_(duties.mutation() == NodeMutation::kOutcomeTwice
                   ? queue::QueueMutation::kOutcomeTwice
                   : queue::QueueMutation::kNone),
        duties_(duties),
        leaders_(leaders),
        level_(level),
        log_(group, metrics),
        listener_(listener) {}

  // Before the host starts. kUnimplemented: the group is at a state version that this build does
  // not speak.
  absl::Status Load() const;

  absl::Status Apply(const raft::CommittedEntry& entry, raft::StateBatch& batch) override;
  void OnCommitted(raft::LogIndex last) override;
  void OnLeaderChange(bool leader, raft::Term term) override;
  absl::Status LiveBodies(const raft::StateReader& rows, const BodyVisitor& visit) const override;
  void OnSnapshotInstalled(raft::LogIndex last) override;

 private:
  std::string Name() const;

  const GroupId group_;
  const queue::QueueState state_;
  queue::MessageRowCache messages_;
  GroupDuties& duties_;
  LeaderTable& leaders_;
  const FeatureLevel& level_;
  EventLog log_;
  AppliedListener* const listener_;
  AppliedBatch batch_;        // That is being applied. Without a listener it has events alone.
  size_t events_before_ = 0;  // Of the last batch: the next one has about as many.
};

}  // namespace holdfast::node
