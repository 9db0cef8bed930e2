#include "node/admin/core/admin_socket_listener.h"

#include <fcntl.h>
#include <grpcpp/server.h>
#include <grpcpp/server_posix.h>
#include <pwd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <charconv>
#include <chrono>
#include <cstring>
#include <utility>

#include "base/log.h"
#include "base/status.h"

namespace holdfast::node {
namespace {

constexpr int kWaitingMax = 64;
// Without a free descriptor, an immediate retry would fail too.
constexpr std::chrono::milliseconds kPause(100);
constexpr std::string_view kHandedOver = "fd:";

absl::Status Failed(const std::string& path, std::string_view why) {
  return MakeStatus(absl::StatusCode::kUnavailable, "cannot listen on the admin socket {}: {}",
                    path, why);
}

void RemoveSocket(const std::string& path) {
  struct stat entry{};
  if (lstat(path.c_str(), &entry) == 0 && S_ISSOCK(entry.st_mode)) unlink(path.c_str());
}

std::string UserNameOf(uid_t uid) {
  std::array<char, 4096> buffer{};
  struct passwd entry{};
  struct passwd* found = nullptr;
  if (getpwuid_r(uid, &entry, buffer.data(), buffer.size(), &found) != 0 || found == nullptr) {
    return "";
  }
  return format("({})", found->pw_name);
}

}  // namespace

absl::StatusOr<std::unique_ptr<AdminSocketListener>> AdminSocketListener::Open(
    const std::string& path) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  if (path.size() >= sizeof address.sun_path) return Failed(path, "the path is too long");
  std::memcpy(address.sun_path, path.data(), path.size());
  const int opened = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (opened < 0) return Failed(path, std::strerror(errno));
  std::unique_ptr<AdminSocketListener> listener(new AdminSocketListener(path, opened));
  RemoveSocket(path);
  // The socket must never be accessible to other users, not even before a chmod.
  // Linux creates its file with this mode. A umask would also affect other threads.
  if (fchmod(opened, 0600) != 0 ||
      bind(opened, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0) {
    const int error = errno;
    close(std::exchange(listener->socket_, -1));  // The existing file is not ours.
    return Failed(path, std::strerror(error));
  }
  const timeval accept_timeout{1, 0};
  if (setsockopt(opened, SOL_SOCKET, SO_RCVTIMEO, &accept_timeout, sizeof accept_timeout) != 0 ||
      listen(opened, kWaitingMax) != 0)
    return Failed(path, std::strerror(errno));
  return listener;
}

void AdminSocketListener::ListenAgainIfDeleted() const {
  if (struct stat entry{}; lstat(path_.c_str(), &entry) == 0 || errno != ENOENT) return;
  const absl::StatusOr<std::unique_ptr<AdminSocketListener>> fresh = Open(path_);
  if (fresh.ok() && dup3((*fresh)->socket_, socket_, O_CLOEXEC) >= 0)
    close(std::exchange((*fresh)->socket_, -1));
}

void AdminSocketListener::Serve(grpc::Server& server) {
  thread_ = std::thread([this, &server] {
    while (!closing_) {
      const int connection = accept4(socket_, nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK);
      if (connection >= 0) {
        grpc::AddInsecureChannelFromFd(&server, connection);
      } else if (errno == EINVAL || errno == EBADF) {
        return;  // Shut down.
      } else if (errno == EAGAIN) {
        ListenAgainIfDeleted();
      } else if (errno != EINTR && errno != ECONNABORTED) {
        Log(LogLevel::kWarn, "admin_socket", {{"reason", std::strerror(errno)}});
        std::this_thread::sleep_for(kPause);
      }
    }
  });
}

void AdminSocketListener::Close() {
  if (socket_ < 0) return;
  closing_ = true;
  shutdown(socket_, SHUT_RDWR);
  if (thread_.joinable()) thread_.join();
  close(std::exchange(socket_, -1));
  RemoveSocket(path_);
}

std::string UserOfPeer(std::string_view peer) {
  if (!peer.starts_with(kHandedOver)) return "";
  peer.remove_prefix(kHandedOver.size());
  int descriptor = -1;
  const auto [end, error] = std::from_chars(peer.data(), peer.data() + peer.size(), descriptor);
  ucred user{};
  socklen_t size = sizeof user;
  if (error != std::errc() || end != peer.data() + peer.size() ||
      getsockopt(descriptor, SOL_SOCKET, SO_PEERCRED, &user, &size) != 0) {
    return "";
  }
  return format("uid={}{}", user.uid, UserNameOf(user.uid));
}

}  // namespace holdfast::node
