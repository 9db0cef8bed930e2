#include "node/outbound/limits/next_hops.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "base/text.h"
#include "node/config/pool_settings.h"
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
  if (!NextHopRuleOf(policy, site.host, site.address).has_connections_max) {
    CountPerAddress(route, &place->limits);
  }
  if (route.login) place->login = LoginName(route);
  place->line = std::hash<std::string>()(format("{} {} {} {} {}", place->host, route.ehlo_name,
                                                static_cast<int>(route.tls), route.implicit_tls,
                                                place->login));
  return place;
}

void NextHops::CountPerAddress(const RouteSettings& route, queue::DestinationLimits* limits) const {
  if (source_addresses_ == 0 || route.kind != NextHopKind::kMx) return;
  limits->per_address = true;
  limits->concurrency_max *= source_addresses_;
}

queue::DestinationLimits NextHops::LimitsFor(const PolicySnapshot& policy,
                                             std::string_view destination) const {
  queue::DestinationLimits limits = LimitsOf(policy, destination);
  if (!policy.DestinationFor(destination).has_connections_max) {
    CountPerAddress(policy.RouteFor(destination), &limits);
  }
  return limits;
}

std::optional<queue::Receiver> NextHops::ReceiverOf(const PolicySnapshot& policy,
                                                    const RouteSettings& route,
                                                    std::string_view destination) const {
  const DestinationSettings& own = policy.DestinationFor(destination);
  queue::Receiver receiver;
  receiver.is_configured = route.kind != NextHopKind::kMx;
  if (receiver.is_configured) {
    receiver.name = HostPortName(route.host, route.port);
    receiver.id = route.login ? receiver.name + " " + LoginName(route) : receiver.name + " ";
  } else {
    const std::optional<NextHopSite> site = SiteOf(route, destination);
    if (!site) return std::nullopt;
    receiver.id = HostPortName(site->receiver.empty() ? site->host : site->receiver, site->port);
    receiver.name = site->receiver.starts_with('.') ? site->receiver : site->Name();
    const NextHopSettings& rule = NextHopRuleOf(policy, site->host, site->address);
    const bool is_raised = !rule.is_given && own.connections_max > rule.connections_max;
    if (source_addresses_ > 0 && !rule.has_connections_max && !is_raised) {
      receiver.connections_max = rule.connections_max;
    }
  }
  if (!own.retry.waits.empty()) {
    receiver.wait_max =
        std::clamp(std::ranges::max(own.retry.waits), absl::Seconds(1), receiver.wait_max);
  }
  const PoolSettings* const pools = policy.settings().pools.get();
  if (pools != nullptr && pools->shaping.has_recovery_interval) {
    receiver.recovery_interval = pools->shaping.recovery_interval;
  }
  return receiver;
}

void NextHops::SetSourceAddresses(uint32_t count) {
  if (std::exchange(source_addresses_, count) != count) ++ramp_changes_;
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
  if (!site.found.names.empty())
    site.receiver = receivers_.IdOf(policy, std::exchange(site.found, {}));
  std::optional<queue::NextHopLimits> place = LimitsBy(route, policy, destination, site);
  young_[*question] = std::move(site);
  return place;
}

}  // namespace holdfast::node
