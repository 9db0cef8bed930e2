// smtp/stream/tls_stream.h
// TlsLayer is the TLS of a Transport, of either side, over a ByteChannel.
// Threads:  owned by the channel's io context; one operation at a time.
// Lifetime: the channel outlives it.
// Errors:   kAborted, with OpenSSL's reason; a connection cut without close_notify is kAborted too,
//           and says so: truncated content must never look like the end of it.
#pragma once

#include <absl/status/status.h>
#include <absl/status/statusor.h>

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "smtp/protocol/ip_address.h"
#include "smtp/stream/asio.h"
#include "smtp/stream/tls_context.h"

namespace holdfast::smtp {

// The connection below TLS: a socket or a tunnel. The methods are as in Transport.
class ByteChannel {
 public:
  // How the message of a read's error ends when the peer has closed its side.
  static constexpr std::string_view kClosedByPeer = "the peer closed the connection";

  virtual ~ByteChannel() = default;
  virtual asio::awaitable<absl::StatusOr<size_t>> ReadSome(char* to, size_t size) = 0;
  virtual asio::awaitable<absl::Status> WriteAll(std::string_view bytes) = 0;
};

class TlsLayer {
 public:
  // Each WriteAll() is one write to the channel, whose result it returns.
  TlsLayer(ByteChannel& channel, std::shared_ptr<const TlsContext> context);
  ~TlsLayer();

  asio::awaitable<absl::Status> HandshakeServer();
  // Resumes a session between the same addresses if it can (tls_session_cache.h).
  asio::awaitable<absl::Status> HandshakeClient(std::string server_name, IpAddress source,
                                                Endpoint peer);
  asio::awaitable<absl::StatusOr<size_t>> ReadSome(char* to, size_t size);
  asio::awaitable<absl::Status> WriteAll(std::string_view bytes);
  // Sends close_notify and waits for the peer's. Never OK: nothing can be read afterwards.
  asio::awaitable<absl::Status> ShutdownSend();

  const TlsFacts& facts() const { return facts_; }
  std::optional<std::string> ChannelBinding(std::string_view type) const;

 private:
  struct Impl;

  absl::Status Prepare(const std::string& server_name);
  void LearnFacts(bool is_server);
  asio::awaitable<absl::Status> ConnectAndVerify();

  std::unique_ptr<Impl> impl_;
  TlsFacts facts_;
};

}  // namespace holdfast::smtp
