// node/inbound/quota/quota_gossip.h
// QuotaGossip exchanges sender usage and authentication failures with the other nodes. Each peer
// receives the changes that it has not acknowledged; a peer that restarted or was unreachable
// receives the full state. Nothing is persisted: the state is lost if all nodes restart together.
//
// Threads:  Tick() in the timers context, Hear() from any.
// Lifetime: everything in Parts outlives it; callbacks end with the peers' calls.
// Limits:   kUpdatesPerCallMax of each kind in a call, and one call to a peer at a time.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <map>

#include "base/clock.h"
#include "base/mutex.h"
#include "base/strong_id.h"
#include "node/inbound/quota/sender_rate_limiter.h"
#include "node/replication/env/node_env.h"
#include "node/replication/peers/peers.h"
#include "node/security/auth/auth_throttle.h"
#include "proto/peer_call.pb.h"

namespace holdfast::node {

class QuotaGossip {
 public:
  struct Parts : NodeEnv {
    SenderRateLimiter& rates;
    AuthThrottle& guard;
  };
  explicit QuotaGossip(const Parts& parts) : parts_(parts) {}

  void Tick();
  void Hear(NodeId peer, const peer_call::TrustNews& updates);

 private:
  struct Told {
    int64_t started_us = 0;  // Identifies the peer's incarnation.
    uint64_t senders = 0;    // Last change that the peer acknowledged.
    uint64_t logins = 0;
    uint64_t connections = 0;
    absl::Duration at = -absl::InfiniteDuration();
    bool calling = false;
  };

  // Tracks which peers are reachable and whether they have restarted.
  void FollowPeers(absl::Duration now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // False if there is nothing to send.
  bool Tell(absl::Duration now, Told* told, peer_call::TrustNews* updates) const;

  const Parts parts_;
  Mutex mutex_;
  absl::Duration followed_ ABSL_GUARDED_BY(mutex_) = -absl::InfiniteDuration();
  std::map<NodeId, Told> peers_ ABSL_GUARDED_BY(mutex_);  // Reachable peers.
};

}  // namespace holdfast::node
