// node/sender_limits.h
// SenderLimits owns the cluster-wide rate limits of users and clients, the exchange of their counts
// with other nodes, and recipient verification, which counts unverified recipients the same way.
//
// Threads:  Start() from the thread that starts the node.
// Lifetime: outlives the io contexts.
#pragma once

#include <memory>

#include "node/backup_mx/verify/verifier.h"
#include "node/inbound/quota/quota_gossip.h"
#include "node/inbound/quota/sender_rate_limiter.h"

namespace holdfast::node {

struct NodeComponents;

class SenderLimits {
 public:
  // Call before the groups start.
  void Start(NodeComponents& node);

  SenderRateLimiter& rates() const { return *rates_; }

 private:
  std::unique_ptr<SenderRateLimiter> rates_;
  std::unique_ptr<Verifier> verifier_;
  std::unique_ptr<QuotaGossip> quota_gossip_;
};

}  // namespace holdfast::node
