// smtp/stream/tls_context.h
// TlsContext is one loaded TLS configuration: a server's certificate and key, or a client's way of
// checking others. TLS 1.2 and newer, no renegotiation, no compression, and the server's choice of
// cipher. It never changes; a reload makes a new one, and sessions keep the one they began with
// (they hold a reference).
// A TlsSource gives a server the context for each new connection.
// Threads: both are thread-safe.
// Errors:  kInvalidArgument, with the file name and OpenSSL's reason, for a certificate or key that
//          is missing, unreadable, or not a pair.
#pragma once

#include <absl/status/status.h>
#include <absl/status/statusor.h>
#include <absl/time/time.h>

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "base/mutex.h"
#include "smtp/stream/host_demand.h"

struct ssl_ctx_st;  // OpenSSL's SSL_CTX; its headers stay out of ours.

namespace holdfast::smtp {

class TlsSessionCache;

// What is known about the TLS of a stream, for Received fields, logs and policies.
struct TlsFacts {
  bool active = false;
  std::string version;      // "TLSv1.3"
  std::string cipher;       // "TLS_AES_256_GCM_SHA384"
  std::string server_name;  // SNI, as sent (client) or received (server); may be empty
  // The peer's certificate chains to a trusted root and names the host we asked for, or is what a
  // HostDemand wants. Always false on the server side, which asks for no certificate.
  bool verified = false;
  std::string verify_error;  // OpenSSL's reason when the peer has a certificate and !verified.
  bool resumed = false;      // The handshake resumed an earlier session.
};

struct TlsServerOptions {
  std::string certificate_file;  // PEM: the certificate, then the intermediates.
  std::string key_file;          // PEM, unencrypted; may be the same file.
};

struct TlsClientOptions {
  // False: opportunistic TLS (RFC 7435); any certificate will do, facts still say whether it was
  // a good one. True: a handshake with an unverified peer fails.
  bool verify = false;
  // PEM bundle of roots; empty means the system's.
  std::string roots_file = {};
  // Shown to a server that asks for one: PEM text of the certificate, what leads to its authority,
  // and the key, in any order. Empty: none.
  std::string certificate = {};
};

class TlsContext {
 public:
  // The server context for the name that a client asks for (SNI), or null for the default.
  using Selector = std::function<std::shared_ptr<const TlsContext>(std::string_view server_name)>;

  static absl::StatusOr<std::shared_ptr<const TlsContext>> LoadServer(
      const TlsServerOptions& options);
  // `pem`: the certificate, then the intermediates, and the key.
  static absl::StatusOr<std::shared_ptr<const TlsContext>> ServerFromPem(const std::string& pem);
  // A server's context that calls `selector` during the handshake. `server` is the default.
  static std::shared_ptr<const TlsContext> Selecting(const TlsContext& server, Selector selector);
  // The same server, which also accepts TLS 1.0 and 1.1.
  static std::shared_ptr<const TlsContext> AllowingLegacy(const TlsContext& server);
  static absl::StatusOr<std::shared_ptr<const TlsContext>> LoadClient(
      const TlsClientOptions& options);
  // A client's context for one host, with a demand about its certificate (not null): the handshake
  // fails with kAborted if it is not met, and the message says what was wrong. It takes the place
  // of `verify`, unless it turns out to say nothing.
  static std::shared_ptr<const TlsContext> Demanding(const TlsContext& client,
                                                     std::shared_ptr<const HostDemand> demand);
  ~TlsContext();
  TlsContext(const TlsContext&) = delete;
  TlsContext& operator=(const TlsContext&) = delete;

  bool is_server() const { return is_server_; }
  bool verifies() const { return verifies_; }
  bool allows_legacy() const { return allows_legacy_; }
  // May be null.
  const HostDemand* demand() const { return demand_.get(); }
  // Of a client. Contexts from Demanding() share it.
  TlsSessionCache& sessions() const { return *sessions_; }
  // It has a certificate whose extended key usage excludes TLS clients.
  bool LacksClientAuth() const;
  // May be empty.
  const Selector& selector() const { return selector_; }
  // For the stream. SSL_new() takes a reference of its own. The selector is found through the
  // connection's application data, which the stream sets to this object.
  ssl_ctx_st* native() const { return context_; }

 private:
  TlsContext(ssl_ctx_st* context, bool is_server) : context_(context), is_server_(is_server) {}

  ssl_ctx_st* const context_;
  const bool is_server_;
  bool verifies_ = false;
  bool allows_legacy_ = false;
  std::shared_ptr<const HostDemand> demand_;
  std::shared_ptr<TlsSessionCache> sessions_;
  Selector selector_;
};

class TlsSource {
 public:
  virtual ~TlsSource() = default;
  // Null while the server has no certificate.
  virtual std::shared_ptr<const TlsContext> Current() const = 0;
};

}  // namespace holdfast::smtp
