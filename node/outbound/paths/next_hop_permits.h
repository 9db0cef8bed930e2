// node/outbound/paths/next_hop_permits.h
// NextHopPermits enforces next-hop limits for one group's attempts. If the next hop is known, the
// scheduler takes its permit before granting the attempt. An attempt that finds another next hop in
// DNS asks here before connecting. Without a permit, or if that next hop is paused, it ends as not
// sent: that does not count against the message, and the scheduler then waits for the permit.
//
// Threads:  all in the apply context; what it puts into the slot may be called on any thread,
//           and answers in the apply context.
// Lifetime: everything given outlives it, and it outlives the attempts.
#pragma once

#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/context.h"
#include "node/outbound/delivery/attempt_slot.h"
#include "node/outbound/limits/next_hops.h"
#include "node/replication/control/policy.h"
#include "queue/schedule/route_lookup.h"
#include "queue/schedule/scheduler.h"

namespace holdfast::node {

struct Pause;
class PauseTrials;

class NextHopPermits {
 public:
  NextHopPermits(queue::Scheduler& scheduler, NextHops& next_hops, const PolicyHolder& policy,
                 Context& apply, const Clock& clock, const PauseTrials& trials)
      : scheduler_(scheduler),
        next_hops_(next_hops),
        policy_(policy),
        apply_(apply),
        clock_(clock),
        trials_(trials) {}

  // The slot for this grant's attempt.
  AttemptSlot SlotOf(const queue::Grant& grant, const queue::Originator& mailer);

  // Whether a pause stops this attempt.
  bool IsPaused(std::string_view destination, const queue::Originator& mailer,
                uint64_t attempt_id) const;
  // The reason to give the sender of mail that expired during a backoff. It includes the text of an
  // automatic pause, but never an operator's.
  std::string WhyGivenUp(const queue::Grant& grant, const queue::Originator& mailer) const;

 private:
  NextHopAnswer Enter(const queue::UnitKey& key, uint64_t attempt_id,
                      const std::string& destination, const queue::Originator& mailer,
                      const std::string& has_permit_for, const NextHopSite& site);

  queue::Scheduler& scheduler_;
  NextHops& next_hops_;
  const PolicyHolder& policy_;
  Context& apply_;
  const Clock& clock_;
  const PauseTrials& trials_;
};

}  // namespace holdfast::node
