#include "raft/transport/shared_port.h"

#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <string_view>
#include <system_error>
#include <utility>

#include "base/check.h"
#include "raft/transport/frame_socket.h"

namespace holdfast::raft {
namespace {

constexpr int kBacklog = 128;
// When descriptors run out, accept() fails immediately and repeatedly.
constexpr int kRetryMilliseconds = 100;

absl::Status NoPort(const HostAndPort& address, std::string_view why) {
  return MakeStatus(absl::StatusCode::kUnavailable, "can't listen on {}: {}", address.ToString(),
                    why);
}

std::string PortErrorText(int error) {
  return std::error_code(error, std::generic_category()).message();
}

// Returns -1 and sets errno on failure.
int ListenOn(const addrinfo& address, uint16_t port) {
  const int fd = socket(address.ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  if (fd < 0) return -1;
  const int on = 1;
  const int off = 0;
  (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  // Accepted sockets inherit it; gRPC sets it on its own only.
  (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  sockaddr_storage place{};
  std::copy_n(reinterpret_cast<const char*>(address.ai_addr), address.ai_addrlen,
              reinterpret_cast<char*>(&place));
  if (address.ai_family == AF_INET6) {
    (void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off);
    reinterpret_cast<sockaddr_in6&>(place).sin6_port = htons(port);
  } else {
    reinterpret_cast<sockaddr_in&>(place).sin_port = htons(port);
  }
  if (bind(fd, reinterpret_cast<sockaddr*>(&place), address.ai_addrlen) == 0 &&
      listen(fd, kBacklog) == 0) {
    return fd;
  }
  const int error = errno;
  close(fd);
  errno = error;
  return -1;
}

uint16_t PortOf(int fd) {
  sockaddr_storage place{};
  socklen_t size = sizeof place;
  HOLDFAST_CHECK(getsockname(fd, reinterpret_cast<sockaddr*>(&place), &size) == 0);
  return ntohs(place.ss_family == AF_INET6 ? reinterpret_cast<sockaddr_in6&>(place).sin6_port
                                           : reinterpret_cast<sockaddr_in&>(place).sin_port);
}

}  // namespace

absl::StatusOr<std::unique_ptr<SharedPort>> SharedPort::Open(const HostAndPort& address, bool tls,
                                                             absl::Duration patience) {
  std::unique_ptr<SharedPort> port(new SharedPort(tls, patience));
  port->wake_ = eventfd(0, EFD_CLOEXEC);
  if (port->wake_ < 0) return NoPort(address, PortErrorText(errno));
  absl::Status listening = absl::OkStatus();
  // A socket for IPv6 serves IPv4 as well, where the system has both.
  const bool any = address.host == "0.0.0.0" || address.host == "::";
  if (any) listening = port->Listen({"::", address.port});
  if (!any || !listening.ok()) listening = port->Listen(address);
  HOLDFAST_RETURN_IF_ERROR(listening);
  return port;
}

absl::Status SharedPort::Listen(const HostAndPort& address) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = AI_PASSIVE | AI_NUMERICSERV;
  addrinfo* found = nullptr;
  const int failed = getaddrinfo(address.host.c_str(), "0", &hints, &found);
  if (failed != 0) return NoPort(address, gai_strerror(failed));
  const std::unique_ptr<addrinfo, decltype(&freeaddrinfo)> addresses(found, &freeaddrinfo);
  uint16_t port = address.port;
  int error = 0;
  for (const addrinfo* one = found; one != nullptr; one = one->ai_next) {
    const int fd = ListenOn(*one, port);
    if (fd < 0) {
      error = errno;
      continue;
    }
    listeners_.push_back(fd);
    port = PortOf(fd);
  }
  port_ = port;
  // A name may resolve to an address family that this machine doesn't have.
  return listeners_.empty() ? NoPort(address, PortErrorText(error)) : absl::OkStatus();
}

SharedPort::~SharedPort() { Stop(); }

void SharedPort::Start(Takers takers) {
  takers_ = std::move(takers);
  thread_ = std::thread([this] { Run(); });
}

void SharedPort::Stop() {
  if (thread_.joinable()) {
    const uint64_t one = 1;
    HOLDFAST_CHECK(write(wake_, &one, sizeof one) == sizeof one);
    thread_.join();
  }
  for (const Undecided& one : std::exchange(undecided_, {})) close(one.fd);
  for (const int fd : std::exchange(listeners_, {})) close(fd);
  if (wake_ >= 0) close(std::exchange(wake_, -1));
}

void SharedPort::Run() {
  pthread_setname_np(pthread_self(), "peer-port");
  std::vector<pollfd> waits;
  while (true) {
    waits.assign(1, {wake_, POLLIN, 0});
    for (const int fd : listeners_) waits.push_back({fd, POLLIN, 0});
    for (const Undecided& one : undecided_) waits.push_back({one.fd, POLLIN, 0});
    absl::Duration left = absl::InfiniteDuration();
    if (!undecided_.empty()) left = undecided_.front().until - clock_.SinceBoot();
    const int timeout = left == absl::InfiniteDuration()
                            ? -1
                            : std::max(0, static_cast<int>(absl::ToInt64Milliseconds(left)) + 1);
    (void)poll(waits.data(), waits.size(), timeout);  // EINTR: nothing is ready.
    if (waits[0].revents != 0) return;
    const absl::Duration now = clock_.SinceBoot();
    size_t place = 1 + listeners_.size();
    std::erase_if(undecided_, [&](const Undecided& one) {
      if (waits[place++].revents != 0 && Decide(one.fd)) return true;
      if (now < one.until) return false;
      close(one.fd);
      return true;
    });
    for (size_t i = 0; i < listeners_.size(); ++i) {
      if (waits[1 + i].revents != 0) TakeCalls(listeners_[i]);
    }
  }
}

void SharedPort::TakeCalls(int listener) {
  while (true) {
    const int fd = accept4(listener, nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (fd < 0) {
      if (errno == EMFILE || errno == ENFILE) (void)poll(nullptr, 0, kRetryMilliseconds);
      return;
    }
    if (undecided_.size() >= kUndecidedMax) {
      close(undecided_.front().fd);
      undecided_.erase(undecided_.begin());
    }
    undecided_.push_back({fd, clock_.SinceBoot() + patience_});
  }
}

bool SharedPort::Decide(int fd) {
  std::array<char, kPreambleBytes> first{};
  const ssize_t got = recv(fd, first.data(), first.size(), MSG_PEEK | MSG_DONTWAIT);
  if (got < 0 && (errno == EAGAIN || errno == EINTR)) return false;
  if (got <= 0) {
    close(fd);
    return true;
  }
  const std::string_view bytes(first.data(), static_cast<size_t>(got));
  const std::string_view preamble = Preamble(tls_);
  if (bytes != preamble.substr(0, bytes.size())) {
    takers_.grpc(fd);
    return true;
  }
  // A node sends the whole preamble at once. Polling for the rest would wake up for the first part.
  if (bytes.size() < preamble.size()) {
    close(fd);
    return true;
  }
  (void)recv(fd, first.data(), first.size(), MSG_DONTWAIT);
  HOLDFAST_CHECK(fcntl(fd, F_SETFL, 0) == 0);  // No other flag was set.
  takers_.frames(fd);
  return true;
}

}  // namespace holdfast::raft
