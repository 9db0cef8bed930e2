#include "raft/transport/frame_socket.h"

#include <fcntl.h>
#include <google/protobuf/message_lite.h>
#include <linux/sockios.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/x509.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <system_error>
#include <thread>
#include <utility>

#include <array>
#include "base/check.h"
#include "raft/transport/certificate_uris.h"

namespace holdfast::raft {
namespace {

constexpr size_t kLengthBytes = 4;
constexpr size_t kReadBytes = size_t{64} << 10;
// A larger buffer is released once its frame is done.
constexpr size_t kKeptBytesMax = size_t{1} << 20;
// TLS 1.3 allows some 2^24 records with one key; a record has up to 16 KiB.
constexpr uint64_t kBytesWithKeyMax = uint64_t{1} << 34;
constexpr uint64_t kRecordBytesAtLeast = uint64_t{16} << 10;

template <typename... Args>
absl::Status Unavailable(fmt::format_string<Args...> text, Args&&... args) {
  return MakeStatus(absl::StatusCode::kUnavailable, text, std::forward<Args>(args)...);
}

std::string ErrorText(int error) {
  return std::error_code(error, std::generic_category()).message();
}

FrameSocket& SocketOf(BIO* bio) { return *static_cast<FrameSocket*>(BIO_get_data(bio)); }

long BioControl(BIO*, int command, long, void*) { return command == BIO_CTRL_FLUSH ? 1 : 0; }

using Addresses = std::shared_ptr<addrinfo>;

Addresses Find(const HostAndPort& to, int flags) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = flags | AI_NUMERICSERV;
  addrinfo* found = nullptr;
  const std::string port = std::to_string(to.port);
  if (getaddrinfo(to.host.c_str(), port.c_str(), &hints, &found) != 0) return nullptr;
  return Addresses(found, &freeaddrinfo);
}

// A lookup may take half a minute to time out and cannot be interrupted, so it runs on its own
// thread, which is never waited for.
Addresses Resolve(const HostAndPort& to, const std::atomic<bool>& cancelled) {
  if (Addresses numeric = Find(to, AI_NUMERICHOST)) return numeric;
  struct Answer {
    Mutex mutex;
    CondVar changed;
    bool there ABSL_GUARDED_BY(mutex) = false;
    Addresses addresses ABSL_GUARDED_BY(mutex);
  };
  const auto answer = std::make_shared<Answer>();
  try {
    std::thread([answer, to] {
      Addresses found = Find(to, AI_ADDRCONFIG);
      MutexLock lock(answer->mutex);
      answer->addresses = std::move(found);
      answer->there = true;
      answer->changed.NotifyAll();
    }).detach();
  } catch (const std::system_error&) {  // No more threads can be created.
    return nullptr;
  }
  constexpr std::chrono::milliseconds kPollInterval(50);
  MutexLock lock(answer->mutex);
  while (!answer->there && !cancelled) answer->changed.WaitFor(answer->mutex, kPollInterval);
  return answer->addresses;
}

// The peer's address in gRPC's format.
std::string PeerOf(int fd) {
  sockaddr_storage address{};
  socklen_t size = sizeof address;
  char host[NI_MAXHOST];
  char port[NI_MAXSERV];
  if (getpeername(fd, reinterpret_cast<sockaddr*>(&address), &size) != 0 ||
      getnameinfo(reinterpret_cast<sockaddr*>(&address), size, host, sizeof host, port, sizeof port,
                  NI_NUMERICHOST | NI_NUMERICSERV) != 0) {
    return "unknown";
  }
  std::string_view text = host;
  // An IPv4 client on a dual-stack socket.
  if (text.starts_with("::ffff:")) text.remove_prefix(7);
  if (!text.contains(':')) return holdfast::format("ipv4:{}:{}", text, port);
  return holdfast::format("ipv6:%5B{}%5D:{}", text, port);
}

int Seconds(absl::Duration duration) {
  return std::max(1,
                  static_cast<int>(absl::ToInt64Seconds(absl::Ceil(duration, absl::Seconds(1)))));
}

// A cancellable connect(): a socket that is not yet connected could miss a cancellation. Returns 0
// or errno.
int ConnectUntil(int fd, const addrinfo& to, const std::atomic<bool>& cancelled) {
  constexpr int kPollMilliseconds = 50;
  const int flags = fcntl(fd, F_GETFL);
  (void)fcntl(fd, F_SETFL, flags | O_NONBLOCK);
  int error = connect(fd, to.ai_addr, to.ai_addrlen) == 0 ? 0 : errno;
  if (error == EINPROGRESS) {
    pollfd one{fd, POLLOUT, 0};
    while (!cancelled && poll(&one, 1, kPollMilliseconds) <= 0) continue;
    socklen_t size = sizeof error;
    if (cancelled || getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size) != 0) error = ECANCELED;
  }
  (void)fcntl(fd, F_SETFL, flags);
  return error;
}

template <typename Value>
void SetOption(int fd, int level, int name, Value value) {
  // Ignore errors: the connection works without the option.
  (void)setsockopt(fd, level, name, &value, sizeof value);
}

}  // namespace

std::string_view Preamble(bool tls) { return tls ? "HF-TLS1\n" : "HF-TCP1\n"; }

FrameSocket::~FrameSocket() {
  ssl_.reset();
  Close();
}

void FrameSocket::Close() {
  MutexLock lock(closing_);
  const int fd = fd_.exchange(-1);
  if (fd >= 0) close(fd);
}

void FrameSocket::Cancel() {
  cancelled_ = true;
  // Code that sets the socket later checks the flag.
  MutexLock lock(closing_);
  if (fd_ >= 0) (void)shutdown(fd_, SHUT_RDWR);
}

absl::Status FrameSocket::Prepare(int fd) {
  SetOption(fd, IPPROTO_TCP, TCP_NODELAY, 1);
  SetOption(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
  SetOption(fd, IPPROTO_TCP, TCP_KEEPIDLE, Seconds(options_.keepalive_interval));
  SetOption(fd, IPPROTO_TCP, TCP_KEEPINTVL, Seconds(options_.keepalive_timeout));
  SetOption(fd, IPPROTO_TCP, TCP_KEEPCNT, 1);
  SetOption(fd, IPPROTO_TCP, TCP_USER_TIMEOUT,
            static_cast<unsigned>(absl::ToInt64Milliseconds(options_.keepalive_interval +
                                                            options_.keepalive_timeout)));
  fd_ = fd;
  return cancelled_ ? absl::CancelledError("cancelled") : absl::OkStatus();
}

absl::Status FrameSocket::ConnectTo(const HostAndPort& to) {
  const Addresses found = Resolve(to, cancelled_);
  absl::Status why = Unavailable("no address of {} is known", to.host);
  for (const addrinfo* one = found.get(); one != nullptr && !cancelled_; one = one->ai_next) {
    const int fd = socket(one->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0) return Unavailable("no socket: {}", ErrorText(errno));
    HOLDFAST_RETURN_IF_ERROR(Prepare(fd));
    const int error = ConnectUntil(fd, *one, cancelled_);
    if (error == 0) {
      address_ = PeerOf(fd);
      return absl::OkStatus();
    }
    why = Unavailable("connecting to {}: {}", to.ToString(), ErrorText(error));
    Close();
  }
  return why;
}

absl::Status FrameSocket::Connect(const HostAndPort& to, SSL_CTX* tls) {
  HOLDFAST_RETURN_IF_ERROR(ConnectTo(to));
  const std::string_view preamble = Preamble(tls != nullptr);
  HOLDFAST_RETURN_IF_ERROR(WriteAll(preamble));
  while (filled_ < kPreambleBytes) {
    if (ReadMore().ok()) continue;
    if (cancelled_) return absl::CancelledError("cancelled");
    return absl::UnavailableError("the peer closed the connection before it answered");
  }
  if (std::string_view(in_).substr(0, kPreambleBytes) != preamble) {
    return absl::UnavailableError("the address is not the peer port of a node");
  }
  taken_ = kPreambleBytes;
  return BeginTls(tls, /*as_server=*/false);
}

absl::Status FrameSocket::Accept(int fd, SSL_CTX* tls) {
  address_ = PeerOf(fd);
  HOLDFAST_RETURN_IF_ERROR(Prepare(fd));
  HOLDFAST_RETURN_IF_ERROR(WriteAll(Preamble(tls != nullptr)));
  return BeginTls(tls, /*as_server=*/true);
}

// A custom BIO, because OpenSSL's socket BIO raises SIGPIPE when the peer has disconnected.
BIO* FrameSocket::NewBio() {
  static BIO_METHOD* const method = [] {
    BIO_METHOD* made = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "peer");
    BIO_meth_set_write(made, [](BIO* bio, const char* bytes, int size) {
      return SocketOf(bio).WriteToKernel({bytes, static_cast<size_t>(size)}).ok() ? size : -1;
    });
    BIO_meth_set_read(made, [](BIO* bio, char* bytes, int size) {
      while (true) {
        const ssize_t got = recv(SocketOf(bio).fd_, bytes, static_cast<size_t>(size), 0);
        if (got >= 0 || errno != EINTR) return static_cast<int>(got);
      }
    });
    BIO_meth_set_ctrl(made, &BioControl);
    return made;
  }();
  BIO* bio = BIO_new(method);
  HOLDFAST_CHECK(bio != nullptr) << "no memory for a connection";
  BIO_set_data(bio, this);
  BIO_set_init(bio, 1);
  return bio;
}

absl::Status FrameSocket::BeginTls(SSL_CTX* tls, bool as_server) {
  if (tls == nullptr) return absl::OkStatus();
  // The server sends nothing more until the client does.
  if (filled_ != taken_) return Unavailable("the peer sent data out of turn");
  ERR_clear_error();
  std::unique_ptr<SSL, decltype(&SSL_free)> ssl(SSL_new(tls), &SSL_free);
  if (ssl == nullptr) return TlsFailure("beginning TLS");
  BIO* bio = NewBio();
  SSL_set_bio(ssl.get(), bio, bio);
  const int done = as_server ? SSL_accept(ssl.get()) : SSL_connect(ssl.get());
  if (done != 1) {
    absl::Status failure = TlsFailure("beginning TLS");
    const long verdict = SSL_get_verify_result(ssl.get());
    if (verdict == X509_V_OK) return failure;
    return MakeStatus(failure.code(), "{}: {}", holdfast::Message(failure),
                      X509_verify_cert_error_string(verdict));
  }
  ssl_ = std::move(ssl);
  return absl::OkStatus();
}

absl::Status FrameSocket::TlsFailure(std::string_view what) const {
  if (cancelled_) return absl::CancelledError("cancelled");
  const unsigned long error = ERR_get_error();
  const char* const reason = error == 0 ? nullptr : ERR_reason_error_string(error);
  return Unavailable("{}: {}", what, reason != nullptr ? reason : "the connection was closed");
}

absl::Status FrameSocket::WriteAll(std::string_view bytes) {
  if (ssl_ != nullptr) {
    bytes_with_key_ += std::max<uint64_t>(bytes.size(), kRecordBytesAtLeast);
    if (bytes_with_key_ > kBytesWithKeyMax) {
      bytes_with_key_ = 0;
      (void)SSL_key_update(ssl_.get(), SSL_KEY_UPDATE_NOT_REQUESTED);
    }
    ERR_clear_error();
    size_t written = 0;
    const int done = SSL_write_ex(ssl_.get(), bytes.data(), bytes.size(), &written);
    return done == 1 ? absl::OkStatus() : TlsFailure("sending");
  }
  return WriteToKernel(bytes);
}

absl::Status FrameSocket::WriteToKernel(std::string_view bytes) {
  const int flags = MSG_NOSIGNAL | (at_once_ ? MSG_DONTWAIT : 0);
  while (!bytes.empty() && rest_.empty()) {
    const ssize_t sent = send(fd_, bytes.data(), bytes.size(), flags);
    if (sent < 0 && errno == EINTR) continue;
    if (sent < 0 && errno == EAGAIN && at_once_) break;
    if (sent < 0) return Unavailable("sending: {}", ErrorText(errno));
    bytes.remove_prefix(static_cast<size_t>(sent));
  }
  rest_.append(bytes);
  return absl::OkStatus();
}

absl::Status FrameSocket::SendAtOnce(const google::protobuf::MessageLite& frame) {
  at_once_ = true;
  absl::Status sent = Send(frame);
  at_once_ = false;
  return sent;
}

absl::Status FrameSocket::SendUnsent() {
  return WriteToKernel(std::exchange(rest_, std::string()));
}

absl::Status FrameSocket::Send(const google::protobuf::MessageLite& frame) {
  HOLDFAST_CHECK(rest_.empty()) << "a frame before the rest of the last one";
  const size_t size = frame.ByteSizeLong();
  out_.resize(kLengthBytes + size);
  for (size_t i = 0; i < kLengthBytes; ++i) {
    out_[i] = static_cast<char>(size >> (8 * (kLengthBytes - 1 - i)));
  }
  frame.SerializeWithCachedSizesToArray(reinterpret_cast<uint8_t*>(out_.data()) + kLengthBytes);
  const absl::Status sent = WriteAll(out_);
  if (out_.capacity() > kKeptBytesMax) out_ = std::string();
  return sent;
}

absl::Status FrameSocket::ReadMore() {
  if (in_.size() < filled_ + kReadBytes) in_.resize(filled_ + kReadBytes);
  char* const room = in_.data() + filled_;
  if (ssl_ != nullptr) {
    ERR_clear_error();
    size_t got = 0;
    if (SSL_read_ex(ssl_.get(), room, in_.size() - filled_, &got) != 1)
      return TlsFailure("reading");
    filled_ += got;
    return absl::OkStatus();
  }
  while (true) {
    const ssize_t got = recv(fd_, room, in_.size() - filled_, 0);
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) return Unavailable("reading: {}", ErrorText(errno));
    if (got == 0) return Unavailable("the connection was closed");
    filled_ += static_cast<size_t>(got);
    return absl::OkStatus();
  }
}

absl::StatusOr<std::string_view> FrameSocket::Receive() {
  if (taken_ == filled_) {
    taken_ = filled_ = 0;
    if (in_.size() > kKeptBytesMax) in_ = std::string();
  }
  size_t wanted = kLengthBytes;
  bool sized = false;
  while (true) {
    if (filled_ - taken_ >= wanted) {
      if (sized) break;
      uint64_t size = 0;
      for (size_t i = 0; i < kLengthBytes; ++i) {
        size = size << 8 | static_cast<uint8_t>(in_[taken_ + i]);
      }
      if (size > options_.frame_bytes_max) {
        return MakeStatus(absl::StatusCode::kResourceExhausted, "a frame of {} bytes", size);
      }
      wanted += size;
      sized = true;
      continue;
    }
    // Move unread data to the front, so that the buffer grows no larger than one frame needs.
    if (taken_ > 0) {
      in_.erase(0, taken_);
      filled_ -= std::exchange(taken_, 0);
    }
    HOLDFAST_RETURN_IF_ERROR(ReadMore());
  }
  const std::string_view frame(in_.data() + taken_ + kLengthBytes, wanted - kLengthBytes);
  taken_ += wanted;
  return frame;
}

bool FrameSocket::HasSentAll() const {
  int unsent = 0;
  return ioctl(fd_, SIOCOUTQNSD, &unsent) == 0 && unsent == 0;
}

std::optional<uint64_t> FrameSocket::BacklogProgress() const {
  // More than the appends without entries that are in flight on a long link.
  constexpr int kBacklogBytesMin = 8 << 10;
  int outstanding = 0;
  if (ioctl(fd_, SIOCOUTQ, &outstanding) != 0 || outstanding < kBacklogBytesMin) {
    return std::nullopt;
  }
  // The kernel's tcp_info up to tcpi_bytes_acked, which glibc's lacks.
  struct {
    char earlier_fields[120];
    uint64_t bytes_acked;
  } tcp{};
  socklen_t size = sizeof tcp;
  if (getsockopt(fd_, IPPROTO_TCP, TCP_INFO, &tcp, &size) != 0) return std::nullopt;
  return tcp.bytes_acked;
}

PacketCounts FrameSocket::Packets() const {
  // Words of the kernel's tcp_info: tcpi_total_retrans, tcpi_data_segs_out and tcpi_dsack_dups.
  constexpr size_t kRepeated = 25;
  constexpr size_t kSent = 39;
  constexpr size_t kNeedless = 54;
  std::array<uint32_t, kNeedless + 1> tcp{};
  socklen_t size = sizeof tcp;
  if (getsockopt(fd_, IPPROTO_TCP, TCP_INFO, tcp.data(), &size) != 0 || size < sizeof tcp)
    return {};
  return {tcp[kSent], int64_t{tcp[kRepeated]} - tcp[kNeedless]};
}

bool FrameSocket::IsQuiet() const {
  pollfd one{fd_, POLLIN | POLLRDHUP, 0};
  return taken_ == filled_ && poll(&one, 1, 0) == 0;
}

std::optional<std::vector<std::string>> FrameSocket::PeerUris() const {
  if (ssl_ == nullptr) return std::nullopt;
  const std::unique_ptr<X509, decltype(&X509_free)> certificate(
      SSL_get1_peer_certificate(ssl_.get()), &X509_free);
  if (certificate == nullptr) return std::vector<std::string>();
  return UrisOf(*certificate);
}

}  // namespace holdfast::raft
