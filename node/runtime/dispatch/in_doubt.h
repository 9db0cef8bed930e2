// node/runtime/dispatch/in_doubt.h
// InDoubt resolves the open intents that a group's leader finds: attempts that may have sent their
// final dot and whose outcome is unknown here. It queries the nodes that made them, and leaves a
// unit alone while its attempt is still running. An unclaimed intent waits for the policy's
// in_doubt_wait, and is then retried, held or bounced as the policy says. No intent is settled
// within `election_min` of the election, because the previous leader may still have its lease.
//
// Threads:  owned by the apply context. Lifetime: everything in Parts outlives it; the apply
//           context is stopped before it is destroyed.
// Limits:   a sweep reads at most kUnitsPerSweep rows; further rows follow once those are resolved.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <cstdint>
#include <set>
#include <vector>

#include "base/clock.h"
#include "base/context.h"
#include "node/common/node_mutation.h"
#include "node/replication/control/policy.h"
#include "node/replication/env/node_env.h"
#include "node/replication/peers/peers.h"
#include "node/runtime/dispatch/attempt_notes.h"
#include "node/runtime/dispatch/attempts_under_way.h"
#include "node/runtime/dispatch/intent_claims.h"
#include "node/runtime/dispatch/message_holds.h"
#include "node/runtime/dispatch/outcome_writer.h"
#include "node/runtime/dispatch/recorder.h"
#include "queue/queue_view.h"
#include "queue/state/tables.h"

namespace holdfast::node {

class InDoubt {
 public:
  static constexpr size_t kUnitsPerSweep = 1000;

  struct Parts : NodeEnv {
    Recorder& recorder;
    const OutcomeWriter& outcomes;
    AttemptNotes& notes;
    MessageHolds& holds;
    // This process's own attempts, which will report their outcomes themselves.
    const AttemptsUnderWay& under_way;
  };

  // `self`: this node and its incarnation.
  InDoubt(GroupId group, const AttemptMaker& self, const Parts& parts, absl::Duration election_min,
          NodeMutation mutation = NodeMutation::kNone);

  // Discards all state, because leadership began or ended.
  void OnLeaderChange();
  // About twice a second while this node leads.
  void Sweep(const queue::TablesReader& rows);

 private:
  void AskMakers(const std::vector<queue::InDoubtUnit>& units, absl::Duration now);
  bool Waits(const queue::InDoubtUnit& unit, absl::Duration now) const;
  void Settle(const queue::InDoubtUnit& unit, const queue::MessageView& view);

  const GroupId group_;
  const AttemptMaker self_;
  const Parts parts_;
  const absl::Duration election_min_;
  const NodeMutation mutation_;
  IntentClaims claims_;
  // Unknown outcomes that are being proposed.
  std::set<queue::AttemptKey> settling_;
  uint64_t leadership_ = 0;  // Raised whenever it changes.
  // Clock::SinceBoot(), so that a wall clock that is set back stops nothing.
  absl::Duration leading_since_;
  absl::Duration next_question_;
};

}  // namespace holdfast::node
