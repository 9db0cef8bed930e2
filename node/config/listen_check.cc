#include "node/config/listen_check.h"

#include <absl/strings/cord.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <fstream>
#include <string>
#include <system_error>
#include <vector>

#include "node/config/dual_stack.h"

namespace holdfast::node {
namespace {

constexpr char kBindFailureMark[] = "holdfast/bind";
constexpr AddressBytes kAnyIpv6 = {};
constexpr AddressBytes kAnyIpv4 = {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xFF, 0xFF};

// The errno of socket(2) or bind(2), or 0.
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
  } else {
    error = errno;
  }
  freeaddrinfo(found);
  return error;
}

// The addresses on which any process listens at `port`. The kernel shows them to every user.
std::vector<AddressBytes> AddressesListeningAt(uint16_t port) {
  std::vector<AddressBytes> addresses;
  for (const char* const path : {"/proc/net/tcp", "/proc/net/tcp6"}) {
    std::ifstream table(path);
    for (std::string line; std::getline(table, line);) {
      char hex[33] = {};
      unsigned own_port = 0;
      unsigned state = 0;
      const int read =
          std::sscanf(line.c_str(), "%*s %32[0-9A-F]:%X %*s %X", hex, &own_port, &state);
      if (read != 3 || own_port != port || state != TCP_LISTEN) continue;
      // One or four words, each printed in the host's byte order.
      uint32_t words[4] = {};
      const int count = std::sscanf(hex, "%8X%8X%8X%8X", words, words + 1, words + 2, words + 3);
      const size_t bytes = count == 4 ? sizeof words : sizeof words[0];
      AddressBytes& address = addresses.emplace_back(kAnyIpv4);
      std::memcpy(address.data() + address.size() - bytes, words, bytes);
    }
  }
  return addresses;
}

// Whether a socket on `bound`, of one family only, receives the connections to `address`.
bool ReceivesFor(const AddressBytes& bound, const AddressBytes& address) {
  const bool is_ipv4 = std::equal(address.begin(), address.end() - 4, kAnyIpv4.begin());
  return bound == address || bound == (is_ipv4 ? kAnyIpv4 : kAnyIpv6);
}

// Empty if `wanted` can be bound once `running` has stopped.
std::string WhyNotBindable(const ListenAddress& wanted, const NodeSettings* running) {
  const uint16_t port = wanted.address.port;
  int error = TrialBindError(wanted.address);
  const bool is_denied = error == EACCES;
  if (is_denied) error = TrialBindError({wanted.address.ip, 0});
  if (error == EADDRNOTAVAIL) return "not an address of this machine";
  if (error == EAFNOSUPPORT && wanted.is_grpc) return "";  // It may fall back to IPv4.
  if (error != 0 && error != EADDRINUSE) return std::generic_category().message(error);
  if (error == 0 && !is_denied) return "";

  std::vector<AddressBytes> held;
  for (const ListenAddress& one : ListenAddressesOf(running ? *running : NodeSettings())) {
    if (one.address.port != port) continue;
    held.push_back(ParseIpAddress(one.address.ip).value_or(kAnyIpv6));
    if (!one.is_grpc || (held.back() != kAnyIpv4 && held.back() != kAnyIpv6)) continue;
    held.push_back(held.back() == kAnyIpv4 ? kAnyIpv6 : kAnyIpv4);
  }
  const AddressBytes ip = ParseIpAddress(wanted.address.ip).value_or(kAnyIpv6);
  if (std::ranges::any_of(held, [&](const auto& own) { return ReceivesFor(own, ip); })) return "";
  // Missing privileges, or one of the node's own sockets, may have hidden another program's socket.
  const auto is_in_the_way = [&](const AddressBytes& other) {
    // The table does not show whether a socket on [::] also has IPv4, which is the default.
    return !std::ranges::contains(held, other) &&
           (other == kAnyIpv6 || ReceivesFor(other, ip) || ReceivesFor(ip, other));
  };
  if ((!is_denied && held.empty()) ||
      std::ranges::any_of(AddressesListeningAt(port), is_in_the_way)) {
    return "address already in use";
  }
  if (!is_denied || running == nullptr) return "";
  if (running->user.empty()) return "ports below 1024 need root or CAP_NET_BIND_SERVICE";
  return wanted.is_grpc ? "this port is bound after the switch to `user`; use one above 1023" : "";
}

}  // namespace

std::vector<ListenAddress> ListenAddressesOf(const NodeSettings& node) {
  std::vector<ListenAddress> all;
  all.reserve(node.listeners.size());
  for (const ListenerSettings& one : node.listeners) all.push_back({"listeners", one.address});
  const auto add_http = [&all](const char* setting, const HttpEndpointSettings& http) {
    for (const SocketAddress& one : ExpandDualStack(http.address)) all.push_back({setting, one});
  };
  if (node.api) add_http("api", *node.api);
  if (node.console) add_http("console", *node.console);
  for (const SocketAddress& one : node.acme_addresses) all.push_back({"acme_addresses", one});
  if (node.http_address) all.push_back({"http_address", *node.http_address});
  if (node.ready_address) all.push_back({"ready_address", *node.ready_address});
  if (node.cluster) all.push_back({"cluster", node.cluster->address, true});
  if (node.admin.tcp) all.push_back({"admin.tcp", node.admin.tcp->address, true});
  return all;
}

absl::Status CheckListenAddresses(const NodeSettings& settings, const NodeSettings* running) {
  for (const ListenAddress& wanted : ListenAddressesOf(settings))
    HOLDFAST_RETURN_IF_ERROR(CheckListenAddress(wanted, running));
  return absl::OkStatus();
}

absl::Status CheckListenAddress(const ListenAddress& wanted, const NodeSettings* running) {
  const std::string why = WhyNotBindable(wanted, running);
  if (why.empty()) return absl::OkStatus();
  return MakeStatus(absl::StatusCode::kUnavailable, "{}: cannot listen on {}: {}", wanted.setting,
                    wanted.address.ToString(), why);
}

absl::Status AsBindFailure(absl::Status status) {
  status.SetPayload(kBindFailureMark, absl::Cord());  // Does nothing if it is OK.
  return status;
}

bool IsBindFailure(const absl::Status& status) {
  return status.GetPayload(kBindFailureMark).has_value();
}

}  // namespace holdfast::node
