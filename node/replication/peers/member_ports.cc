#include "node/replication/peers/member_ports.h"

#include <absl/strings/str_join.h>

#include <algorithm>
#include <set>

#include "base/text.h"
#include "node/config/dual_stack.h"

namespace holdfast::node {
namespace {

// After this long without a heartbeat, the node may be starting with another node file.
constexpr absl::Duration kPortsKnownFor = absl::Seconds(4);

std::string AnnouncedConsoleUrl(const NodeSettings& settings) {
  if (settings.console && !settings.console->url.empty()) return settings.console->url;
  const std::optional<SocketAddress> address =
      settings.console ? settings.console->address : settings.http_address;
  if (!address || address->port == 0) return "";
  const bool tls = settings.console && settings.console->tls;
  std::string host = address->ip;
  if (tls || host == "*" || host == "0.0.0.0" || host == "::") {
    if (settings.hostname.starts_with('[')) return "";
    host = settings.hostname;
  }
  if (host.contains(':')) host = format("[{}]", host);
  return format("{}://{}:{}/", tls ? "https" : "http", host, address->port);
}

}  // namespace

peer_call::Ports PortsOf(const NodeSettings& settings) {
  using peer_call::Port;
  peer_call::Ports ports;
  const auto add = [&ports](PortUse use, const SocketAddress& address, bool tls, bool proxied) {
    Port& port = *ports.add_all();
    port.set_use(use);
    port.set_ip(address.ip);
    port.set_port(address.port);
    port.set_tls(tls);
    port.set_proxied(proxied);
    return &port;
  };
  const auto add_http = [&add](PortUse use, const HttpEndpointSettings& http) {
    for (const SocketAddress& one : ExpandDualStack(http.address)) {
      add(use, one, http.tls.has_value(), !http.proxy_from.empty());
    }
  };
  for (const ListenerSettings& one : settings.listeners) {
    const auto add_smtp = [&](PortUse use) {
      add(use, one.address, one.tls != ListenerTls::kNone, !one.proxy_from.empty())
          ->set_implicit_tls(one.tls == ListenerTls::kImplicit);
    };
    if (one.mx) add_smtp(Port::MX);
    if (one.submission) add_smtp(Port::SUBMISSION);
    if (one.trusted) add_smtp(Port::TRUSTED);
  }
  if (settings.api) add_http(Port::API, *settings.api);
  if (settings.console) add_http(Port::CONSOLE, *settings.console);
  if (settings.admin.tcp) add(Port::ADMIN, settings.admin.tcp->address, true, false);
  for (const SocketAddress& one : settings.acme_addresses) add(Port::ACME, one, false, false);
  ports.set_console_url(AnnouncedConsoleUrl(settings));
  return ports;
}

bool IsExposed(const peer_call::Port& port) {
  return port.proxied() || !SocketAddress{port.ip(), 0}.IsLoopback();
}

bool HasPort(const peer_call::Ports& ports, PortUse use) {
  return std::any_of(ports.all().begin(), ports.all().end(),
                     [use](const auto& port) { return port.use() == use; });
}

bool HasExposedPort(const peer_call::Ports& ports, PortUse use) {
  return std::any_of(ports.all().begin(), ports.all().end(),
                     [use](const auto& port) { return port.use() == use && IsExposed(port); });
}

bool NoMemberServes(PortUse use, const NodeSettings& settings, const Peers& peers,
                    absl::Duration now) {
  for (const NodeId node : peers.peers()) {
    const std::optional<HeardBeat> last = peers.beats().Of(node);
    if (!last || now - last->heard >= kPortsKnownFor) return false;
    if (!last->beat.has_ports() || HasPort(last->beat.ports(), use)) return false;
  }
  return !HasPort(PortsOf(settings), use);
}

std::string DeadLinkText(std::string_view stream) {
  return format(
      "the unsubscribe links of the stream {} cannot work, because no node serves the "
      "HTTP API: add `api` to the cluster's services",
      stream);
}

std::string LoopbackOnlyText(const NodeSettings& settings, std::string_view clients) {
  std::optional<uint16_t> local;
  std::set<uint16_t> usable;
  for (const ListenerSettings& one : settings.listeners) {
    if (one.ignore_trusted_networks) continue;
    const bool is_exposed = !one.address.IsLoopback() || !one.proxy_from.empty();
    if (is_exposed && (one.mx || one.trusted)) return "";
    if (is_exposed) usable.insert(one.address.port);
    if (one.mx && !local) local = one.address.port;
  }
  if (settings.store_only || !local || usable.contains(*local)) return "";
  return format("port {} is open only on loopback, so {} can use {}", *local, clients,
                usable.empty() ? "no port" : "only port " + absl::StrJoin(usable, " or "));
}

}  // namespace holdfast::node
