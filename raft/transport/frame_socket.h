// raft/transport/frame_socket.h
// FrameSocket carries length-prefixed frames (four bytes, big-endian) over one TCP connection, in
// TLS 1.3 or plain text. A gRPC stream does the same with two more threads and many more system
// calls per frame.
//
// The client first sends a preamble of kPreambleBytes bytes that differs from TLS and HTTP/2, so
// that all can share one port (shared_port.h). The server echoes it.
// Threads:  Connect() to Receive() from one at a time, Cancel() from any.
// Errors:   kUnavailable, for whatever reason the connection can't be used.
// Limits:   a frame that the peer sends is at most `frame_bytes_max` long; memory is that of the
//           largest frame under way.
#pragma once

#include <absl/time/time.h>
#include <openssl/ssl.h>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "base/status.h"
#include "raft/transport/packet_counts.h"
#include "raft/transport/peer_address.h"

namespace google::protobuf {
class MessageLite;
}

namespace holdfast::raft {

inline constexpr size_t kPreambleBytes = 8;
// The client's preamble, depending on whether TLS follows.
std::string_view Preamble(bool tls);

struct FrameSocketOptions {
  uint64_t frame_bytes_max = 0;
  // The TCP keepalive interval. A connection is dead if it is unresponsive, or accepts no data, for
  // the interval plus the timeout. The peer's kernel answers keepalives even if its process hangs.
  absl::Duration keepalive_interval;
  absl::Duration keepalive_timeout;
};

class FrameSocket {
 public:
  explicit FrameSocket(const FrameSocketOptions& options) : options_(options) {}
  ~FrameSocket();
  FrameSocket(const FrameSocket&) = delete;
  FrameSocket& operator=(const FrameSocket&) = delete;

  // Connects, and begins TLS unless `tls` is null. kUnimplemented: the server does not support
  // frames.
  absl::Status Connect(const HostAndPort& to, SSL_CTX* tls);
  // Takes over `fd`, whose preamble was read, as the server.
  absl::Status Accept(int fd, SSL_CTX* tls);

  absl::Status Send(const google::protobuf::MessageLite& frame);
  // Never blocks. Bytes that the kernel does not accept are buffered, and SendUnsent() must be
  // called next.
  absl::Status SendAtOnce(const google::protobuf::MessageLite& frame);
  bool HasUnsent() const { return !rest_.empty(); }
  absl::Status SendUnsent();
  // Whether the kernel has sent everything that it accepted.
  bool HasSentAll() const;
  // The bytes that the peer's kernel has acknowledged, if several packets are still outstanding.
  // From any thread, once connected.
  std::optional<uint64_t> BacklogProgress() const;
  PacketCounts Packets() const;  // Likewise.
  // The next frame, valid until the next call.
  absl::StatusOr<std::string_view> Receive();
  // Whether there is no unread input and no end of stream.
  bool IsQuiet() const;

  // Closes the connection and unblocks pending calls.
  void Cancel();
  bool IsCancelled() const { return cancelled_; }

  // The URIs in the peer's certificate; nullopt without TLS.
  std::optional<std::vector<std::string>> PeerUris() const;
  // The peer's address in gRPC's format: ipv4:192.0.2.1:7026, ipv6:%5B2001:db8::1%5D:7026.
  const std::string& address() const { return address_; }

 private:
  absl::Status Prepare(int fd);
  absl::Status ConnectTo(const HostAndPort& to);
  absl::Status BeginTls(SSL_CTX* tls, bool as_server);
  absl::Status WriteAll(std::string_view bytes);
  // Writes to the socket, below the TLS layer.
  absl::Status WriteToKernel(std::string_view bytes);
  BIO* NewBio();
  // Reads at least one more byte into `in_`.
  absl::Status ReadMore();
  absl::Status TlsFailure(std::string_view what) const;

  void Close();

  const FrameSocketOptions options_;
  // Held while the socket is closed, or shut down by another thread.
  Mutex closing_;
  std::atomic<int> fd_{-1};
  std::atomic<bool> cancelled_{false};
  std::string address_ = "unknown";
  std::unique_ptr<SSL, decltype(&SSL_free)> ssl_{nullptr, &SSL_free};
  uint64_t bytes_with_key_ = 0;
  std::string out_;
  bool at_once_ = false;  // Within SendAtOnce().
  std::string rest_;
  // Received: the bytes before `taken_` are consumed.
  std::string in_;
  size_t filled_ = 0;
  size_t taken_ = 0;
};

}  // namespace holdfast::raft
