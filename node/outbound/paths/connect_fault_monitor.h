// node/outbound/paths/connect_fault_monitor.h
// ConnectFaultMonitor runs a ConnectFaultCheck: it reports attempts to it, carries out its probes
// here and on other nodes, and probes for the other nodes in turn. On a single node it does
// nothing.
// Threads:  thread-safe.
// Lifetime: what Parts refers to outlives it, and it outlives the callbacks of calls and probes.
// Limits:   kProbesForPeersMax probes for other nodes at a time, and more that only ask DNS.
#pragma once

#include <absl/time/time.h>

#include <atomic>
#include <cstdint>
#include <functional>

#include "base/clock.h"
#include "base/mutex.h"
#include "node/outbound/delivery/attempt.h"
#include "node/outbound/delivery/connect_probe.h"
#include "node/outbound/delivery/route_probe.h"
#include "node/outbound/paths/connect_fault_check.h"
#include "node/replication/control/policy.h"
#include "node/replication/env/node_env.h"
#include "node/replication/peers/peers.h"

namespace holdfast::node {

class ConnectFaultMonitor {
 public:
  struct Parts : NodeEnv {
    // AttemptRunner::ProbeConnection(). Null: nothing is probed.
    std::function<void(RouteProbeTask, std::function<void(PathResult)>)> probe;
  };
  static constexpr uint32_t kProbesForPeersMax = 48;

  ConnectFaultMonitor(NodeId self, Parts parts)
      : self_(self), parts_(std::move(parts)), check_(self) {}

  // `refuted`: a permanent failure of the attempt that another node does not have, or null. Returns
  // ConnectFaultCheck::ExpiryDelay(); zero unless the failure may be this node's and `expired`.
  absl::Duration OnAttempt(const AttemptTask& task, const AttemptReport& report,
                           const smtp::RecipientOutcome* refuted,
                           const std::function<bool()>& expired);
  // For an attempt that is still waiting for its connection or greeting.
  void OnStall(const AttemptTask& task, std::string why);
  // For an attempt that waits for its route's login. Providers may restrict one by IP address.
  void OnLoginFailed(const AttemptTask& task, std::string why);
  static std::string NextHopName(const AttemptTask& task);
  bool IsIsolatedFault(const std::string& next_hop_name) const;
  void OnHandedOver(GroupId group);
  ConnectFaultState State() const;

  // Call at every tick of the node.
  static constexpr absl::Duration kTickInterval = absl::Milliseconds(250);
  void Tick();
  bool CanProbe() const { return parts_.probe != nullptr; }
  bool IsOff() const { return !CanProbe() || parts_.peers.alone(); }
  // `node` may be this one, which has no timeout. `done` is called on any thread.
  void Probe(NodeId node, RouteProbeTask task, absl::Duration timeout,
             std::function<void(absl::StatusOr<PathResult>)> done);
  // Serves another node's probe request.
  void Answer(const peer_call::Probe& asked, PeerAnswer reply);

 private:
  void OnWaiting(const AttemptTask& task, const PathResult& failure, std::string why);
  void Start(const ProbeOrder& order);

  const NodeId self_;
  const Parts parts_;
  std::atomic<uint32_t> probes_for_peers_{0};
  mutable Mutex mutex_;
  ConnectFaultCheck check_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::node
