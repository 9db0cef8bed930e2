#include "ops/sendmail/spool_protocol.h"

#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>

namespace holdfast::sendmail {
namespace {

constexpr size_t kHeadBytes = 9;

std::array<char, kHeadBytes> HeadOf(Tag tag, uint64_t bytes) {
  std::array<char, kHeadBytes> head{};
  head[0] = static_cast<char>(tag);
  for (size_t i = kHeadBytes - 1; i > 0; --i, bytes >>= 8) head[i] = static_cast<char>(bytes);
  return head;
}

}  // namespace

SpoolConnection::SpoolConnection(int socket, int seconds) : socket_(socket) {
  const timeval time{seconds, 0};
  setsockopt(socket_, SOL_SOCKET, SO_RCVTIMEO, &time, sizeof time);
  setsockopt(socket_, SOL_SOCKET, SO_SNDTIMEO, &time, sizeof time);
}

SpoolConnection::~SpoolConnection() { close(socket_); }

bool SpoolConnection::SendAll(std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t sent = send(socket_, bytes.data(), bytes.size(), MSG_NOSIGNAL);
    if (sent < 0 && errno == EINTR) continue;
    if (sent <= 0) return false;
    bytes.remove_prefix(static_cast<size_t>(sent));
  }
  return true;
}

bool SpoolConnection::Send(Tag tag, std::string_view value) {
  const auto head = HeadOf(tag, value.size());
  return SendAll({head.data(), head.size()}) && SendAll(value);
}

size_t SpoolConnection::ReadSome(char* into, size_t size) {
  while (true) {
    const ssize_t got = recv(socket_, into, size, 0);
    if (got < 0 && errno == EINTR) continue;
    return got > 0 ? static_cast<size_t>(got) : 0;
  }
}

std::optional<FieldHead> SpoolConnection::ReadHead() {
  std::array<char, kHeadBytes> head{};
  for (size_t have = 0; have < head.size();) {
    const size_t got = ReadSome(head.data() + have, head.size() - have);
    if (got == 0) return std::nullopt;
    have += got;
  }
  FieldHead field;
  field.tag = static_cast<Tag>(head[0]);
  for (size_t i = 1; i < head.size(); ++i) {
    field.bytes = field.bytes << 8 | static_cast<unsigned char>(head[i]);
  }
  return field;
}

std::optional<std::string> SpoolConnection::ReadValue(const FieldHead& head, size_t bytes_max) {
  if (head.bytes > bytes_max) return std::nullopt;
  std::string value(head.bytes, '\0');
  for (size_t have = 0; have < value.size();) {
    const size_t got = ReadSome(value.data() + have, value.size() - have);
    if (got == 0) return std::nullopt;
    have += got;
  }
  return value;
}

int ConnectTo(const std::string& path) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  if (path.size() >= sizeof address.sun_path) {
    errno = ENAMETOOLONG;
    return -1;
  }
  path.copy(address.sun_path, path.size());
  const int made = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (made < 0) return -1;
  if (connect(made, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0) return made;
  const int why = errno;
  close(made);
  errno = why;
  return -1;
}

}  // namespace holdfast::sendmail
