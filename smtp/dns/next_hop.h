// smtp/dns/next_hop.h
// Where mail goes next: what a route says, and the hosts and addresses that it came to. Pure.
// Threads: values and pure functions.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "smtp/protocol/ip_address.h"
#include "smtp/protocol/reply.h"
#include "smtp/stream/host_demand.h"

namespace holdfast::smtp {

// A `next_hop` of the policy, or none: by the destination's own MX.
struct Route {
  enum class Kind {
    kMx,      // MX hosts of `host`, which is the destination or a smarthost's domain.
    kHost,    // The addresses of `host`, without MX lookup: "[mail.example]".
    kAddress  // One address: "[192.0.2.1]", "[2001:db8::1]:2525".
  };
  Kind kind = Kind::kMx;
  std::string host;  // Routing key of a domain; empty for kAddress.
  IpAddress address;
  uint16_t port = 25;
  // Somebody wrote this next hop down, which is permission for loopback, link-local and our own
  // addresses. Never set for what a stranger's DNS says.
  bool is_explicit = false;
  // DNS is believed without DNSSEC, and so hosts have no records to keep to (DANE): somebody said
  // how to get there, be it only which TLS will do.
  bool is_trusting = false;

  bool operator==(const Route&) const = default;
};

// The route to a destination without any rule. `destination` is the routing key of the
// recipient's domain: a name or an address literal ("[192.0.2.1]", RFC 5321 4.1.3). nullopt for a
// literal that is no IP address.
std::optional<Route> RouteByDestination(std::string_view destination);

// One place to connect to.
struct NextHop {
  std::string host;  // The MX host's name, for SNI, logs and DSNs; "[192.0.2.1]" for an address.
  Endpoint endpoint;
  uint16_t preference = 0;
  bool secure = false;         // Its address was validated by DNSSEC.
  std::string canonical = {};  // Where CNAMEs led from `host`; empty: nowhere.
  // What it has to show, beyond what the route wants. Null: nothing.
  std::shared_ptr<const HostDemand> demand = nullptr;
  bool is_backup = false;  // Another MX host is preferred, whether or not that has an address.

  bool operator==(const NextHop&) const = default;
};

// Why no place was found. The texts are ours.
struct RouteFailure {
  bool permanent = false;
  int code = 451;
  EnhancedCode enhanced{4, 4, 3};
  std::string text;
  // The mail would come back to us: it waits until somebody corrects the policy or the DNS.
  bool leads_back = false;

  bool operator==(const RouteFailure&) const = default;
};

struct RoutePlan {
  std::vector<NextHop> hops;  // In the order of attempts.
  // One of the most preferred hosts, the first by name: the same for every destination with the
  // same hosts, in whatever order they are tried. Empty if hops is.
  NextHop site;
  std::optional<RouteFailure> failure;  // Exactly if hops is empty.
  bool mx_secure = false;               // The MX records were validated by DNSSEC.
  // Hosts were left out because their lookup failed: when all hops fail too, it is temporary.
  bool incomplete = false;
  // All that were found, sorted and without repeats, also beyond the limit of `hops`.
  std::vector<std::string> hosts = {};
  std::vector<IpAddress> addresses = {};
};

}  // namespace holdfast::smtp
