#include "node/common/peer_reach.h"

#include <netdb.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <memory>
#include <system_error>

#include "base/text.h"
#include "raft/transport/peer_address.h"

namespace holdfast::node {
namespace {

constexpr size_t kPeerIpsMax = 4;
constexpr timeval kPeerConnectTimeout = {4, 0};

using AddressInfo = std::shared_ptr<addrinfo>;

absl::StatusOr<AddressInfo> LookUpPeer(const std::string& address) {
  const auto parts = raft::ReadHostAndPort(address);
  if (!parts) return absl::InvalidArgumentError(format("`{}` is not HOST:PORT", address));
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  const int error =
      getaddrinfo(parts->host.c_str(), std::to_string(parts->port).c_str(), &hints, &found);
  if (error == 0) return AddressInfo(found, freeaddrinfo);
  if (error == EAI_NONAME || error == EAI_NODATA)
    return absl::NotFoundError(parts->host + " has no address");
  return absl::UnavailableError("DNS lookup failed for " + parts->host);
}

}  // namespace

absl::StatusOr<std::vector<std::string>> ResolvePeer(const std::string& address) {
  HOLDFAST_ASSIGN_OR_RETURN(const AddressInfo found, LookUpPeer(address));
  raft::HostAndPort numeric = raft::ReadHostAndPort(address).value_or(raft::HostAndPort());
  std::vector<std::string> all;
  for (const addrinfo* one = found.get(); one != nullptr && all.size() < kPeerIpsMax;
       one = one->ai_next) {
    std::array<char, NI_MAXHOST> ip{};
    getnameinfo(one->ai_addr, one->ai_addrlen, ip.data(), ip.size(), nullptr, 0, NI_NUMERICHOST);
    numeric.host = ip.data();
    all.push_back(numeric.ToString());
  }
  return all;
}

absl::StatusOr<std::string> ConnectToPeer(const std::string& address) {
  HOLDFAST_ASSIGN_OR_RETURN(const std::vector<std::string> all, ResolvePeer(address));
  int error = 0;
  for (const std::string& one : all) {
    HOLDFAST_ASSIGN_OR_RETURN(const AddressInfo to, LookUpPeer(one));
    const int probe = socket(to->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    error = errno;
    if (probe < 0) continue;
    setsockopt(probe, SOL_SOCKET, SO_SNDTIMEO, &kPeerConnectTimeout, sizeof kPeerConnectTimeout);
    error = connect(probe, to->ai_addr, to->ai_addrlen) == 0 ? 0 : errno;
    close(probe);
    if (error == 0) return one;
  }
  return absl::UnavailableError(error == EINPROGRESS ? "no answer"
                                                     : std::generic_category().message(error));
}

absl::Status AwaitPeerConnection(uint16_t port, int seconds) {
  std::vector<pollfd> sockets;
  for (const char* const host : {"0.0.0.0", "[::]"}) {
    const AddressInfo own = LookUpPeer(format("{}:{}", host, port)).value_or(nullptr);
    const int listener =
        own ? socket(own->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0) : -1;
    if (listener < 0) continue;
    const int on = 1;
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (own->ai_family == AF_INET6) setsockopt(listener, IPPROTO_IPV6, IPV6_V6ONLY, &on, sizeof on);
    if (bind(listener, own->ai_addr, own->ai_addrlen) == 0 && listen(listener, 1) == 0) {
      sockets.push_back({listener, POLLIN, 0});
    } else {
      close(listener);
    }
  }
  if (sockets.empty()) return absl::UnavailableError(format("cannot listen on port {}", port));
  const bool arrived = poll(sockets.data(), sockets.size(), seconds * 1000) > 0;
  for (const pollfd& one : sockets) {
    // A connection that is not accepted is reset, which the peer's connect() may report.
    if (const int peer = accept4(one.fd, nullptr, nullptr, SOCK_CLOEXEC); peer >= 0) close(peer);
    close(one.fd);
  }
  if (arrived) return absl::OkStatus();
  return absl::DeadlineExceededError(format("no connection to port {} arrived", port));
}

}  // namespace holdfast::node
