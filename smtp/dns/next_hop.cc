#include "smtp/dns/next_hop.h"

#include "smtp/protocol/address.h"

namespace holdfast::smtp {
namespace {

constexpr std::string_view kIpv6Tag = "IPv6:";

// "[192.0.2.1]" and "[2001:db8::1]", with the tag of RFC 5321 4.1.3 or without.
std::optional<IpAddress> AddressInside(std::string_view inside) {
  if (inside.size() > kIpv6Tag.size() &&
      EqualsIgnoreCase(inside.substr(0, kIpv6Tag.size()), kIpv6Tag)) {
    inside.remove_prefix(kIpv6Tag.size());
    const std::optional<IpAddress> address = IpAddress::Parse(inside);
    if (inside.find(':') == std::string_view::npos) return std::nullopt;
    return address;
  }
  return IpAddress::Parse(inside);
}

}  // namespace

std::optional<Route> RouteByDestination(std::string_view destination) {
  Route route;
  if (!destination.empty() && destination.front() == '[') {
    if (destination.back() != ']') return std::nullopt;
    const std::optional<IpAddress> address =
        AddressInside(destination.substr(1, destination.size() - 2));
    if (!address) return std::nullopt;
    route.kind = Route::Kind::kAddress;
    route.address = *address;
    return route;
  }
  route.host = std::string(destination);
  return route;
}

}  // namespace holdfast::smtp
