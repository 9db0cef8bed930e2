// node/runtime/dispatch/message_holds.h
// MessageHolds puts a group's messages on hold automatically: by policy, because their content is
// lost, because their route does not lead to their provider, or because attempting them crashes
// this node (quarantine).
// Threads:  owned by the apply context. Lifetime: everything passed outlives it.
// Errors:   a lost proposal is not retried; the caller proposes it again.
#pragma once

#include <string>

#include "base/clock.h"
#include "base/strong_id.h"
#include "node/replication/control/policy.h"
#include "node/runtime/dispatch/attempt_notes.h"
#include "node/runtime/dispatch/recorder.h"
#include "queue/queue_view.h"

namespace holdfast::node {

class MessageHolds {
 public:
  MessageHolds(GroupId group, NodeId self, const AttemptNotes& notes, Recorder& recorder,
               const Clock& clock)
      : group_(group), self_(self), notes_(notes), recorder_(recorder), clock_(clock) {}

  void Propose(const queue::QueueId& message, std::string actor, std::string reason);
  // Proposes a hold if the unit must not be attempted, and returns whether that is so.
  bool HoldIfUnsafe(const queue::UnitKey& unit, const queue::MessageView& view,
                    const PolicySnapshot& policy);
  // For a message that is not held yet. `unit` is the one that was being attempted at each crash.
  void Quarantine(const queue::UnitKey& unit, const queue::MessageView& view);

 private:
  const GroupId group_;
  const NodeId self_;
  const AttemptNotes& notes_;
  Recorder& recorder_;
  const Clock& clock_;
};

}  // namespace holdfast::node
