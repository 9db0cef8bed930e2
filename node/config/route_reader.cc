#include "node/config/route_reader.h"

#include "base/text.h"
#include "node/common/error_detail.h"
#include "node/config/domain_profile_reader.h"
#include "node/config/primary.h"
#include "node/config/trust_reader.h"
#include "node/config/written_names.h"
#include "smtp/protocol/address.h"
#include "smtp/protocol/ip_address.h"

namespace holdfast::node {
namespace {

// "192.0.2.1", "192.0.2.1:2525" or "2001:db8::1": nothing else could be meant.
void TakeAddress(const ConfigScope& scope, const std::string& text, const SocketAddress& address,
                 RouteSettings* route) {
  const bool with_port = text != address.ip;
  if (with_port && scope.Has("port")) {
    scope.Problem("port", "the port is given twice, here and in next_hop; keep one");
  }
  route->kind = NextHopKind::kHost;
  route->host = AddressKey(address.ip).value_or(address.ip);
  route->port = address.port;
}

void ReadLmtpNextHop(const ConfigScope& scope, const std::string& text, RouteSettings* route) {
  const absl::StatusOr<PrimaryAddress> store = PrimaryAddress::Parse(text);
  if (!store.ok() || !store->second.empty()) {
    scope.Problem("next_hop", format("`{}` is not a valid LMTP host; expected "
                                     "\"lmtp:[store.example.net]:24\" (TCP only)",
                                     text));
  } else if (scope.Has("port")) {
    scope.Problem("port", "the port of an LMTP host belongs in next_hop: \"lmtp:[host]:24\"");
  } else {
    route->kind = NextHopKind::kHost;
    route->host = store->host;
    route->port = store->port;
    route->lmtp = true;
  }
}

void ReadNextHop(const ConfigScope& scope, RouteSettings* route) {
  const std::string text = scope.Text("next_hop");
  if (smtp::EqualsIgnoreCase(text.substr(0, 5), "lmtp:")) {
    return ReadLmtpNextHop(scope, text, route);
  }
  if (smtp::EqualsIgnoreCase(text, "mx")) return;
  if (!text.starts_with('[')) {
    const std::optional<SocketAddress> address = SocketAddress::Parse(text, route->port);
    if (address && address->port != 0) return TakeAddress(scope, text, *address, route);
    const std::optional<std::string> key = smtp::DomainKey(text);
    if (!key) {
      scope.Problem("next_hop",
                    format("`{}` is not a valid next hop; expected \"mx\", \"example.net\" for "
                           "its MX hosts, or \"[mail.example.net]:25\" for that host itself",
                           text));
      return;
    }
    route->kind = NextHopKind::kMxOf;
    route->host = *key;
    return;
  }
  const size_t close = text.find(']');
  std::string host = text.substr(1, close == std::string::npos ? close : close - 1);
  if (smtp::EqualsIgnoreCase(host.substr(0, 5), "IPv6:")) host = host.substr(5);
  const std::string port = close == std::string::npos ? "missing" : text.substr(close + 1);
  // The port is read by putting an address in the host's place.
  const auto stand_in = SocketAddress::Parse("127.0.0.1" + port, route->port);
  const std::optional<std::string> address = AddressKey(host);
  const std::optional<std::string> name = address ? address : smtp::DomainKey(host);
  if (!stand_in || stand_in->port == 0 || !name || name->starts_with('[')) {
    scope.Problem("next_hop", format("`{}` is not a valid host; expected \"[mail.example.net]\", "
                                     "\"[192.0.2.1]:2525\" or \"[2001:db8::1]:2525\"",
                                     text));
    return;
  }
  if (!port.empty() && scope.Has("port")) {
    scope.Problem("port", "the port is given twice, here and in next_hop; keep one");
  }
  route->kind = NextHopKind::kHost;
  route->host = *name;
  route->port = stand_in->port;
}

void ReadRouteFields(const ConfigScope& scope, const PolicyReadOptions& options,
                     RouteSettings* route) {
  scope.ReadNumber("port", &route->port, 1, 65535);
  ReadTlsPolicy(scope, &route->tls);
  route->tls_given = scope.Has("tls");
  if (scope.Has("next_hop")) ReadNextHop(scope, route);
  ReadRouteTrust(scope, options, route);
}

}  // namespace

std::optional<std::string> AddressKey(std::string_view text) {
  const std::optional<smtp::IpAddress> address = smtp::IpAddress::Parse(text);
  return address ? std::optional(address->ToString()) : std::nullopt;
}

std::optional<std::string> ReadRoutedAddress(const ConfigScope& scope) {
  const std::string text = scope.Text("destination");
  std::optional<std::string> key = WrittenDestination(text);
  if (!key) {
    scope.Problem("destination",
                  format("`{}` is not a valid domain or address; expected \"example.com\", or "
                         "\"bob@example.com\" in ASCII and without spaces or slashes",
                         text));
  }
  return key;
}

void ReadRoute(const ConfigScope& scope, const PolicyReadOptions& options, RouteSettings* route) {
  RouteSettings fallback = *route;
  ReadRouteFields(scope, options, route);
  if (!scope.Has("fallback")) return;
  const ConfigScope nested = scope.Nested("fallback");
  fallback.sender = route->sender;
  fallback.is_fallback = true;
  ReadRouteFields(nested, options, &fallback);
  if (fallback.kind == NextHopKind::kMx) {
    nested.Problem("next_hop",
                   "a fallback must name its next hop, such as \"[smtp.example.net]:587\"");
  } else if (fallback.kind == route->kind && fallback.host == route->host &&
             fallback.port == route->port && fallback.login == route->login) {
    nested.Problem("next_hop",
                   "the fallback is the route's own next hop; name another host or login");
  }
  route->fallback = std::make_shared<const RouteSettings>(std::move(fallback));
}

}  // namespace holdfast::node
