// node/outbound/delivery/route_probe.h
// Tests a route without sending mail: DNS, connection, TLS, SMTP AUTH, QUIT. It uses the same
// settings as delivery attempts, but takes no permit and ignores backoff.
// Threads: those of ProbeTarget's executor; the rest are values.
#pragma once

#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/awaitable.hpp>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "node/replication/control/policy.h"
#include "node/security/mta_sts/sts_policy_fetcher.h"
#include "node/security/outbound_auth/provider_auth_gate.h"
#include "smtp/client/client.h"
#include "smtp/dns/mx_plan.h"
#include "smtp/dns/resolver.h"

namespace holdfast::node {

struct RouteProbeTask {
  std::string destination;            // A domain's routing key, or an address literal.
  std::optional<std::string> sender;  // Empty: the null sender; nullopt: any sender.
  std::shared_ptr<const PolicySnapshot> policy;
  bool connect = true;        // If false, only DNS is queried.
  bool envelope = false;      // RunConnectProbe() also sends MAIL, and RCPT for the postmaster.
  bool of_fallback = false;   // The route has one, and it is tested even if it is not in use.
  bool login = false;         // RunConnectProbe() also authenticates, if the route has a login.
  bool uncached = false;      // RunConnectProbe() asks the name servers themselves.
  bool clears_cache = false;  // If it finds a host, this node forgets all cached answers.

  const RouteSettings& Route() const {
    if (of_fallback) return *policy->FirstRouteFor(destination, sender).fallback;
    return sender ? policy->RouteFor(destination, *sender) : policy->RouteFor(destination);
  }
};

struct RouteProbeStep {
  bool ok = false;
  std::string what;  // "TLS: TLSv1.3 TLS_AES_256_GCM_SHA384"
  bool is_connection = false;
};

struct RouteProbeReport {
  std::string route;  // Describes the selected route.
  // "10 mx1.example 192.0.2.1", in the order in which they are tried.
  std::vector<std::string> hosts;
  // The TLS requirements of the route or its hosts; empty if no host was found.
  std::string tls;
  std::string their_policy;           // Describes the MTA-STS policy, if any.
  std::string from;                   // "192.0.2.7 as relay.example": our address, and EHLO name.
  std::vector<RouteProbeStep> steps;  // In order. A later host may succeed.
  bool ok = false;                    // A host was ready to accept mail.
};

// The probe's dependencies, which must outlive it.
struct ProbeTarget {
  boost::asio::any_io_executor executor;
  smtp::Resolver& resolver;
  ProviderAuthGate& logins;
  const Clock& clock;
  StsPolicyFetcher* sts = nullptr;  // As in AttemptEdges.
  smtp::MxPlanOptions plan = {};
  uint64_t seed = 0;
  smtp::ConnectionOptions options = {};  // The same as for an attempt on this route.
};

// Runs on the executor of `target`. Never fails: the report says what happened.
boost::asio::awaitable<RouteProbeReport> RunProbe(ProbeTarget target, RouteProbeTask task);

// "mail to * goes to [smtp.example]:587, as user apikey".
std::string InWords(const RouteSettings& route);
// Describes the route's TLS requirement.
std::string DescribeTls(const RouteSettings& route);
// The same, including the hosts' DANE requirements.
std::string DescribeTls(const RouteSettings& route, const std::vector<smtp::NextHop>& hops);

}  // namespace holdfast::node
