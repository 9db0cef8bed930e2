// node/backup_mx/outage/etrn.h
// EtrnChecks answers ETRN (RFC 1985). For a hosted domain it requests a probe of the primary, which
// makes the waiting mail due if it succeeds. The mail of a relay domain, or of a subdomain with a
// route, becomes due at once. The reply is the same whether or not mail waits, the request is over
// its rate, or delivery is paused. Other domains get 459.
// Threads:  thread-safe.
// Lifetime: the arguments outlive it, and it outlives all sessions.
#pragma once

#include <memory>

#include "node/backup_mx/outage/outage_status.h"
#include "node/replication/control/feature_level.h"
#include "node/replication/control/policy.h"
#include "smtp/server/session_check.h"

namespace holdfast::node {

class EtrnChecks final : public smtp::SessionCheckSource {
 public:
  EtrnChecks(const PolicyHolder& policy, OutageStatus& status) : policy_(policy), status_(status) {}

  std::unique_ptr<smtp::SessionCheck> Open(const smtp::ClientFacts& client, bool trusted,
                                           const boost::asio::any_io_executor& executor) override;

 private:
  const PolicyHolder& policy_;
  OutageStatus& status_;
};

// How often ETRN for a domain has an effect. `domain` is null unless it is hosted.
inline absl::Duration EtrnInterval(const HostedDomain* domain) {
  return domain == nullptr ? absl::Minutes(1) : domain->profile->probe_interval;
}

}  // namespace holdfast::node
