#include "node/config/listen_check.h"

#include <netdb.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <string>
#include <vector>

namespace holdfast::node {
namespace {

// The errno of bind(2), or 0.
int TrialBindError(const SocketAddress& address) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV;
  addrinfo* found = nullptr;
  const std::string port = std::to_string(address.port);
  if (getaddrinfo(address.ip.c_str(), port.c_str(), &hints, &found) != 0) return 0;
  int error = 0;
  if (const int probe = socket(found->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0); probe >= 0) {
    const int on = 1;
    setsockopt(probe, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (found->ai_family == AF_INET6) setsockopt(probe, IPPROTO_IPV6, IPV6_V6ONLY, &on, sizeof on);
    if (bind(probe, found->ai_addr, found->ai_addrlen) != 0) error = errno;
    close(probe);
  }
  freeaddrinfo(found);
  return error;
}

bool OccupiesAddress(const NodeSettings& node, const SocketAddress& wanted) {
  const auto is_wildcard = [](const SocketAddress& address) {
    return address.ip.find_first_not_of("0.:") == std::string::npos;
  };
  return std::ranges::any_of(ListenAddressesOf(node), [&](const ListenAddress& held) {
    return held.address.port == wanted.port &&
           (is_wildcard(held.address) || is_wildcard(wanted) ||
            ParseIpAddress(held.address.ip) == ParseIpAddress(wanted.ip));
  });
}

}  // namespace

std::vector<ListenAddress> ListenAddressesOf(const NodeSettings& node) {
  std::vector<ListenAddress> all;
  all.reserve(node.listeners.size());
  for (const ListenerSettings& one : node.listeners) all.push_back({"listeners", one.address});
  if (node.api) all.push_back({"api", node.api->address});
  if (node.console) all.push_back({"console", node.console->address});
  for (const SocketAddress& one : node.acme_addresses) all.push_back({"acme_addresses", one});
  if (node.http_address) all.push_back({"http_address", *node.http_address});
  if (node.ready_address) all.push_back({"ready_address", *node.ready_address});
  if (node.cluster) all.push_back({"cluster", node.cluster->address});
  if (node.admin.tcp) all.push_back({"admin.tcp", node.admin.tcp->address});
  return all;
}

absl::Status CheckListenAddresses(const NodeSettings& settings, const NodeSettings* running) {
  for (const auto& [setting, address] : ListenAddressesOf(settings)) {
    const int error = TrialBindError(address);
    const bool taken =
        error == EADDRINUSE && (running == nullptr || !OccupiesAddress(*running, address));
    if (!taken && error != EADDRNOTAVAIL) continue;
    return MakeStatus(absl::StatusCode::kUnavailable, "{}: cannot listen on {}: {}", setting,
                      address.ToString(),
                      taken ? "address already in use" : "not an address of this machine");
  }
  return absl::OkStatus();
}

}  // namespace holdfast::node
