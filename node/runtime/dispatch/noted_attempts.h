// node/runtime/dispatch/noted_attempts.h
// NotedAttempts records the outcomes that this node's previous process left in its DotNotes, for
// one group and whoever leads it. It acts once, when this replica has caught up with the leader.
//
//   the note says                 the intent is open             it was closed as in doubt
//   nothing was accepted          the unit is due at once        nothing
//   recipients were accepted      they are delivered             they are delivered
//   a dot has no reply            it is left to InDoubt          nothing
//
// If the last two both apply, the deliveries are recorded and the other recipients are in doubt.
// But a policy that holds or bounces such mail is left to InDoubt, for the whole unit.
//
// Threads:  owned by the apply context.
// Lifetime: everything in Parts outlives it; the apply context is stopped before it is destroyed.
#pragma once

#include <memory>
#include <optional>
#include <utility>

#include "base/clock.h"
#include "base/context.h"
#include "node/replication/control/policy.h"
#include "node/replication/env/node_env.h"
#include "node/replication/groups/fresh_rows.h"
#include "node/runtime/dispatch/outcome_writer.h"
#include "node/runtime/dispatch/recorder.h"
#include "queue/state/tables.h"

namespace holdfast::node {

class DotNotes;
struct DotNote;

class NotedAttempts {
 public:
  struct Parts : NodeEnv {
    Recorder& recorder;
    const OutcomeWriter& outcomes;
  };

  // `notes` may be null.
  NotedAttempts(GroupId group, std::shared_ptr<DotNotes> notes, const Parts& parts)
      : group_(group), parts_(parts), notes_(std::move(notes)) {}

  // Call at every tick, once the policy is known.
  void Tick(const queue::TablesReader& rows);

 private:
  void AskForReadIndex();
  void Settle(const DotNote& note, const queue::TablesReader& rows);
  MadeOutcome MakeOutcome(const DotNote& note, const queue::MessageView& view, bool in_doubt) const;

  const GroupId group_;
  const Parts parts_;
  std::shared_ptr<DotNotes> notes_;  // Null when nothing is left to do.
  bool asking_ = false;
  std::optional<raft::LogIndex> read_index_;
};

}  // namespace holdfast::node
