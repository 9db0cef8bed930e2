#include "node/config/reason_socket.h"

#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <filesystem>
#include <utility>

#include "base/crc32c.h"
#include "base/text.h"

namespace holdfast::node {
namespace {

constexpr size_t kReasonBytesMax = 4096;

std::filesystem::path ResolvedSocketPath(const std::string& path) {
  std::error_code error;
  const std::filesystem::path absolute = std::filesystem::absolute(path, error);
  const std::filesystem::path resolved = std::filesystem::weakly_canonical(absolute, error);
  return error ? absolute : resolved;
}

// `call` is bind() or connect().
bool UseReasonAddress(decltype(&connect) call, int socket, const std::string& admin_socket) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  format("holdfastd-{:08x}", Crc32c(ResolvedSocketPath(admin_socket).string()))
      .copy(&address.sun_path[1], sizeof address.sun_path - 1);
  return call(socket, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0;
}

bool IsPeerRootOr(int socket, uid_t user) {
  ucred peer{};
  socklen_t size = sizeof peer;
  return getsockopt(socket, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 &&
         (peer.uid == 0 || peer.uid == user);
}

}  // namespace

ReasonSocket::ReasonSocket(const std::string& admin_socket, std::function<std::string()> reason)
    : socket_(socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0)) {
  if (!UseReasonAddress(bind, socket_, admin_socket) || listen(socket_, 16) != 0) return;
  thread_ = std::thread([this, reason = std::move(reason)] {
    while (true) {
      const int client = accept4(socket_, nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK);
      if (client < 0) {
        if (errno == EINVAL) return;  // Shut down.
        std::this_thread::sleep_for(std::chrono::milliseconds(100));
        continue;
      }
      if (IsPeerRootOr(client, geteuid())) {
        const std::string text = reason().substr(0, kReasonBytesMax);
        (void)send(client, text.data(), text.size(), MSG_NOSIGNAL);  // It may have left.
      }
      close(client);
    }
  });
}

ReasonSocket::~ReasonSocket() {
  if (socket_ < 0) return;
  shutdown(socket_, SHUT_RDWR);
  if (thread_.joinable()) thread_.join();
  close(socket_);
}

std::string AskReasonSocket(const std::string& admin_socket) {
  const int node = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);
  if (node < 0) return "";
  const timeval timeout{1, 0};
  for (const int option : {SO_SNDTIMEO, SO_RCVTIMEO})
    (void)setsockopt(node, SOL_SOCKET, option, &timeout, sizeof timeout);
  struct stat directory{};  // Root's, if there is none.
  (void)stat(ResolvedSocketPath(admin_socket).parent_path().c_str(), &directory);
  std::string text(kReasonBytesMax, '\0');
  const bool is_node = UseReasonAddress(connect, node, admin_socket) &&
                       (IsPeerRootOr(node, geteuid()) || IsPeerRootOr(node, directory.st_uid));
  const ssize_t count = is_node ? recv(node, text.data(), text.size(), 0) : 0;
  close(node);
  text.resize(count > 0 ? static_cast<size_t>(count) : 0);
  return text;
}

}  // namespace holdfast::node
