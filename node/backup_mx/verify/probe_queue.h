// node/backup_mx/verify/probe_queue.h
// ProbeQueue runs verification probes within the primary's connection limit. Each probe takes a
// permit in turn with the delivery attempts, and closes the idle connection of its slot first. A
// primary that is paused or in backoff is not contacted, and counts as away.
// Threads:  owned by the apply context, where `done` is called too.
// Lifetime: everything in Parts outlives the apply context and the io threads.
// Limits:   a probe waits for its permit for half of its timeout. The caller bounds their rate.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <string>

#include "base/clock.h"
#include "base/context.h"
#include "node/backup_mx/verify/probe_rate.h"
#include "node/backup_mx/verify/probe_result.h"
#include "node/outbound/delivery/primary_probe.h"
#include "node/outbound/limits/next_hops.h"
#include "queue/schedule/attempt_permits.h"

namespace holdfast::node {

class ProbeQueue {
 public:
  using Report = std::function<void(PrimaryProbeReport)>;
  struct Parts {
    Context& apply;
    const Clock& clock;
    queue::AttemptPermits& permits;
    const NextHops& next_hops;
    // AttemptRunner::CloseSlot(), then AttemptRunner::ProbePrimary().
    std::function<void(const std::string& place, uint32_t slot, PrimaryProbeTask, Report)> run;
  };
  using Done = std::function<void(const RcptProbeResult&)>;

  explicit ProbeQueue(Parts parts) : parts_(std::move(parts)) {}

  void Add(const std::string& primary, PrimaryProbeTask task, Done done);
  // Call at every tick of the node while !empty().
  void Tick();
  bool empty() const { return primaries_.empty(); }

 private:
  struct Waiting {
    PrimaryProbeTask task;
    Done done;
    absl::Duration since;
  };
  struct Primary {
    std::deque<Waiting> waiting;
    ProbeRate rate;  // Probes that waited must not start in a burst.
  };

  void StartWaiting(const std::string& name);
  // False: it has to wait.
  bool TryStart(const std::string& name, Primary& primary, Waiting& probe);

  const Parts parts_;
  std::map<std::string, Primary> primaries_;
};

}  // namespace holdfast::node
