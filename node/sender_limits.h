// node/sender_limits.h
// SenderLimits owns the cluster-wide rate limits of users and clients, the exchange of their counts
// with other nodes, and recipient verification, which counts unverified recipients the same way.
//
// Threads:  Tick() from the ticker; Start() and Stop() from the thread that starts the node.
// Lifetime: outlives the io contexts. Call Stop() after the ticker has stopped and before the relay
//           does; it is safe without Start().
#pragma once

#include <memory>

#include "base/context.h"
#include "node/backup_mx/verify/verifier.h"
#include "node/inbound/quota/quota_gossip.h"
#include "node/inbound/quota/sender_rate_limiter.h"
#include "node/inbound/submit/session_log.h"
#include "node/replication/peers/peer_room.h"
#include "node/runtime/relay/relay.h"
#include "node/runtime/relay/relay_state.h"
#include "node/security/auth/logins.h"

namespace holdfast::node {

class SenderLimits {
 public:
  struct Parts {
    RelayState& state;
    Relay& relay;
    PeerRoom& peers;
    Logins& logins;
    SessionLog& session_log;
    Context& apply;
    const Clock& clock;
  };
  // Call before the groups start.
  void Start(const Parts& parts);
  void Tick();
  void Stop();

  SenderRateLimiter& rates() const { return *rates_; }

 private:
  std::unique_ptr<SenderRateLimiter> rates_;
  std::unique_ptr<Verifier> verifier_;
  std::unique_ptr<QuotaGossip> quota_gossip_;
};

}  // namespace holdfast::node
