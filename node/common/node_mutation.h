// node/common/node_mutation.h
// Known bugs that the simulation of nodes puts back, one at a time, to show that it would find them
// (as raft/host/host_mutation.h). Nothing but tests sets one: no configuration, flag or environment
// leads here.
// Threads: values.
#pragma once

#include <cstdint>

namespace holdfast::node {

enum class NodeMutation : uint8_t {
  kNone = 0,
  kNoIntent = 1,            // A final dot waits for no intent, and none is recorded.
  kSettleAtOnce = 2,        // A leader takes open intents of others for in doubt, and asks nobody.
  kEndBodyWithEnqueue = 3,  // A message's first body ends with the entry that brought it.
  kNoticeTwice = 4,         // A failure is told by two notices.
  kOfferUnknownAgain = 5,   // A submission of unknown outcome is offered to another group.
  kNoLease = 6,             // A committed intent is enough for the dot, whoever leads by then.
  kForgetOutcomes = 7,      // Who ceases to lead forgets the outcomes that are not recorded.
  kOutcomeTwice = 8,        // An attempt's outcome is recorded as often as it comes.
  kForgetReplays = 9,       // After a restart replays are not looked for.
  kRaiseUnasked = 10,       // The feature level is raised, whatever the members' builds speak.
  kSkipForeign = 11,        // A node skips what raises a group beyond its build, and goes on.
  kRaiseEarly = 12,         // A group's leader goes as far as its own build speaks.
  // Found by partial failures (tests/sim/partial_failure.h).
  kAppendsOvertake = 13,      // Appends without entries take the control stream.
  kNoReplicationWindow = 14,  // Large mail is proposed as fast as it arrives.
  kNoForwarding = 15,         // No question is forwarded through a third node.
  kNoRouteProbe = 16,         // No node probes the next hops that another one cannot reach.
  kFollowClockJumps = 17,     // A node uses the system clock without a GuardedClock.
  // Found by resets of connections (tests/sim/host_resets.h).
  kSettleWithinLease = 30,  // A new leader does not wait for the previous one's lease to end.
  // Found by rebuilds (tests/sim/mail_rebuilds.h).
  kClearByQuorum = 40,         // A rebuild waits only for a quorum of the other members.
  kKeepAcknowledgements = 41,  // Members remember what the old store has acknowledged.
  kNoRebuildFence = 42,        // Members accept the messages of the old store.
  kRebuildUnasked = 43,        // A node replaces its store without the cluster's decision.
  // Found by changes of the policy (tests/sim/partial_failure_policy.cc).
  kNoFencing = 50,          // A node acts on whatever policy it has.
  kControlNotBridged = 51,  // A store-only node never leads the control group.
  // Found by servers with mixed behaviour (tests/sim/mixed_sim.h).
  kNoMassFailureWatch = 60,  // Refusals of many recipients begin no pause.
  kNoRefusalGuard = 61,      // Each refusal of a primary is final.
  kNoPauseTrials = 62,       // An automatic pause is not tested.
};

}  // namespace holdfast::node
