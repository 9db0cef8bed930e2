// node/outbound/delivery/sts_enforcement.h
// StsEnforcement applies a destination's MTA-STS policy to one attempt or route test. It looks up
// the policy in parallel with the MX hosts, sets each host's TLS requirements, and reports
// violations of a policy in testing mode.
//
// It applies only to delivery to the destination's own MX hosts. There is no lookup if a route
// names the next hop, or while the destination has a TLS exception.
// Threads: those of the attempt: one executor. Lifetime: what it is given outlives it.
#pragma once

#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/awaitable.hpp>
#include <memory>
#include <string>
#include <vector>

#include "base/clock.h"
#include "node/config/settings.h"
#include "node/security/mta_sts/sts_policy_fetcher.h"
#include "smtp/client/client_core.h"
#include "smtp/client/transaction.h"
#include "smtp/dns/next_hop.h"
#include "smtp/dns/resolver.h"

namespace holdfast::node {

class StsEnforcement {
 public:
  // `fetcher` may be null.
  StsEnforcement(StsPolicyFetcher* fetcher, const PolicySettings& settings,
                 const RouteSettings& route, std::string_view destination, const Clock& clock);

  // Starts the policy lookup.
  void Begin(const boost::asio::any_io_executor& executor, smtp::Resolver& resolver);
  // Waits briefly for the lookup, and adopts its result.
  boost::asio::awaitable<void> Await();

  // Sets each host's final demand from its DANE demand and the policy as known now
  // (smtp/dns/host_security.h). An exception removes all demands.
  void Demand(smtp::RoutePlan* plan) const;
  // Whether DANE stood in for the enforced policy on a connection that met `demand` (may be null).
  // That rests on this destination's signed MX answer, so no other destination may reuse it.
  bool IsReplacedByDane(const smtp::HostDemand* demand) const;
  // Whether an existing connection to `host` with a verified certificate satisfies the policy.
  bool Accepts(const std::string& host) const;
  // The part of the connection pool's key that identifies these requirements.
  std::string Key() const;

  // Report that a session was established, or failed.
  void OnSession(const smtp::RemoteFacts& remote) const;
  void OnNoSession(const smtp::SessionFailure& failure) const;

  // Describes the policy or the exception; empty if there is neither.
  std::string InWords() const;

 private:
  bool is_enforced() const;

  StsPolicyFetcher* fetcher_ = nullptr;  // Null if MTA-STS does not apply.
  const std::string destination_;
  const Clock& clock_;
  std::string exception_;  // Describes the exception.
  std::shared_ptr<StsLookup> look_;
  std::shared_ptr<const StsPolicy> policy_;
};

}  // namespace holdfast::node
