#include "node/outbound/limits/next_hops.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "base/text.h"
#include "node/outbound/limits/destination_limits.h"
#include "node/security/outbound_auth/login_name.h"
#include "smtp/protocol/ip_address.h"

namespace holdfast::node {
namespace {

// The name to look up, which all destinations behind one smarthost domain share. nullopt if no
// lookup is needed; `site` is then set.
std::optional<std::string> Question(const RouteSettings& route, std::string_view destination,
                                    NextHopSite* site) {
  site->port = route.port;
  if (route.kind == NextHopKind::kHost) {
    site->host = route.host;
    if (smtp::IpAddress::Parse(route.host)) site->address = route.host;
    return std::nullopt;
  }
  const std::string_view name = route.kind == NextHopKind::kMxOf ? route.host : destination;
  if (const std::optional<std::string> address = AddressOfLiteral(name)) {
    site->host = site->address = *address;
    return std::nullopt;
  }
  return format("{}:{}", name, route.port);
}

}  // namespace

std::optional<queue::NextHopLimits> NextHops::LimitsBy(const RouteSettings& route,
                                                       const PolicySnapshot& policy,
                                                       std::string_view destination,
                                                       const NextHopSite& site) const {
  std::optional<queue::NextHopLimits> place = PlaceOf(policy, destination, site);
  if (!place) return place;
  if (!ramps_.empty() && route.kind != NextHopKind::kMx) {
    place->limits = Ramped(HostPortName(route.host, route.port), std::move(place->limits));
  }
  if (route.login) place->login = LoginName(route);
  place->line = std::hash<std::string>()(format("{} {} {} {} {}", place->host, route.ehlo_name,
                                                static_cast<int>(route.tls), route.implicit_tls,
                                                place->login));
  return place;
}

void NextHops::SetRamps(Ramps ramps) {
  if (ramps == ramps_) return;
  ramps_ = std::move(ramps);
  ++ramp_changes_;
}

queue::DestinationLimits NextHops::Ramped(std::string_view name,
                                          queue::DestinationLimits limits) const {
  const auto ramp = ramps_.find(name);
  if (ramp != ramps_.end()) limits.concurrency_max = std::min(limits.concurrency_max, ramp->second);
  return limits;
}

std::string NextHopSite::Name() const { return HostPortName(host, port); }

std::optional<NextHopSite> NextHops::SiteOf(const RouteSettings& route,
                                            std::string_view destination) const {
  NextHopSite site;
  const std::optional<std::string> question = Question(route, destination, &site);
  if (question) {
    auto found = young_.find(*question);
    if (found == young_.end()) {
      found = old_.find(*question);
      if (found == old_.end()) return std::nullopt;
    }
    site = found->second;
  }
  return site;
}

std::optional<queue::NextHopLimits> NextHops::For(const PolicySnapshot& policy,
                                                  const RouteSettings& route,
                                                  std::string_view destination) const {
  const std::optional<NextHopSite> site = SiteOf(route, destination);
  return site ? LimitsBy(route, policy, destination, *site) : std::nullopt;
}

std::optional<queue::NextHopLimits> NextHops::Learn(const PolicySnapshot& policy,
                                                    const RouteSettings& route,
                                                    std::string_view destination,
                                                    NextHopSite site) {
  NextHopSite known;
  const std::optional<std::string> question = Question(route, destination, &known);
  if (!question) return LimitsBy(route, policy, destination, known);
  if (now_ >= young_since_ + options_.lifetime || young_.size() >= options_.sites_max / 2) {
    old_ = std::exchange(young_, {});
    young_since_ = now_;
  }
  // All destinations routed to a smarthost's domain have the same hosts.
  if (route.kind == NextHopKind::kMxOf) site.has_others = false;
  std::optional<queue::NextHopLimits> place = LimitsBy(route, policy, destination, site);
  young_[*question] = std::move(site);
  return place;
}

}  // namespace holdfast::node
