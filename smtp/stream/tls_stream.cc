#include "smtp/stream/tls_stream.h"

#include <absl/time/clock.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <functional>
#include <utility>

#include "base/check.h"
#include "base/status.h"
#include "smtp/protocol/ip_address.h"
#include "smtp/stream/tls_buffers.h"
#include "smtp/stream/tls_demand.h"
#include "smtp/stream/tls_session_cache.h"

namespace holdfast::smtp {
namespace {

// Why an OpenSSL call has failed. Empties its error queue.
absl::Status TlsError(std::string_view what, int error) {
  const char* reason = ERR_reason_error_string(ERR_get_error());
  ERR_clear_error();
  if (reason == nullptr) {
    reason = error == SSL_ERROR_ZERO_RETURN ? "the peer closed the connection" : "TLS has failed";
  }
  return MakeStatus(absl::StatusCode::kAborted, "{}: {}", what, reason);
}

// What the operator of a server can do about a handshake; empty if OpenSSL's reason must suffice.
std::string ExplainClientError(const SSL* ssl, int reason) {
  switch (reason) {
    case SSL_R_UNSUPPORTED_PROTOCOL:
    case SSL_R_VERSION_TOO_LOW: {
      const int minor = SSL_client_version(ssl) - TLS1_VERSION;
      if (minor > 1) return "the client offers no TLS version that is enabled here";
      return format("the client offers only {}, but TLS 1.2 is the minimum{}",
                    minor < 0 ? "SSL" : format("TLS 1.{}", minor),
                    minor < 0 ? "" : " unless the listener has allow_legacy_tls");
    }
    case SSL_R_NO_SHARED_CIPHER:
    case SSL_R_NO_SHARED_SIGNATURE_ALGORITHMS:
    case SSL_R_NO_SUITABLE_SIGNATURE_ALGORITHM:
      return "the client offers no usable cipher; old devices need a certificate with an RSA key";
    case SSL_R_TLSV1_ALERT_UNKNOWN_CA:
      return "the client rejected the certificate, because it does not trust its issuer";
    case SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED:
      return "the client rejected the certificate as expired; check the client's clock too";
    case SSL_R_SSLV3_ALERT_BAD_CERTIFICATE:
    case SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN:
    case SSL_R_SSLV3_ALERT_CERTIFICATE_REVOKED:
    case SSL_R_SSLV3_ALERT_UNSUPPORTED_CERTIFICATE:
      return "the client rejected the certificate; check the host name and the CAs that it uses";
    case SSL_R_WRONG_VERSION_NUMBER:
    case SSL_R_UNKNOWN_PROTOCOL:
    case SSL_R_HTTP_REQUEST:
      return "the client sent plain text where TLS must begin; check its port and its TLS mode";
    default:
      return "";
  }
}

absl::Status ChannelError(std::string_view what, const absl::Status& status) {
  if (Message(status).ends_with(ByteChannel::kClosedByPeer)) {
    return MakeStatus(absl::StatusCode::kAborted, "{}: connection closed without TLS close_notify",
                      what);
  }
  return Message(status).starts_with(what) ? status : Annotate(status, what);
}

asio::awaitable<absl::Status> WithoutCount(asio::awaitable<absl::StatusOr<size_t>> operation) {
  absl::StatusOr<size_t> result = co_await std::move(operation);
  co_return result.status();
}

SSL* NewSsl(const TlsContext& context) {
  ERR_clear_error();
  SSL* ssl = SSL_new(context.native());
  HOLDFAST_CHECK(ssl != nullptr) << "out of memory for a TLS connection";
  if (context.is_server()) SSL_set_app_data(ssl, const_cast<TlsContext*>(&context));
  if (context.allows_legacy()) {
    SSL_set_min_proto_version(ssl, TLS1_VERSION);
    SSL_set_security_level(ssl, 0);  // These versions sign the handshake with MD5 and SHA-1.
  }
  return ssl;
}

}  // namespace

struct TlsLayer::Impl {
  Impl(ByteChannel& below, std::shared_ptr<const TlsContext> used)
      : context(std::move(used)), channel(below) {}

  SSL* ssl() const { return owned_ssl.get(); }
  // Repeats an OpenSSL call, with the channel's I/O that it needs, until it succeeds.
  asio::awaitable<absl::StatusOr<size_t>> Run(const char* what, std::function<int()> call,
                                              size_t read_bytes = SSL3_RT_MAX_PLAIN_LENGTH);
  absl::Status PrepareDemand() {
    return demand.Prepare(ssl(), *context->demand(), context->verifies());
  }
  // Called after each read: TLS 1.3 delivers the session with the server's first data, or later.
  void StoreSession() {
    if (session_key && context->sessions().Store(*session_key, ssl(), session_expiry)) {
      session_key.reset();
    }
  }

  std::shared_ptr<const TlsContext> context;
  std::optional<std::string> session_key;  // From a client's handshake until the session is stored.
  absl::Time session_expiry;
  TlsDemand demand;
  ByteChannel& channel;
  const std::unique_ptr<SSL, decltype(&SSL_free)> owned_ssl{NewSsl(*context), &SSL_free};
  TlsBuffers buffers{ssl()};
};

asio::awaitable<absl::StatusOr<size_t>> TlsLayer::Impl::Run(const char* what,
                                                            std::function<int()> call,
                                                            size_t read_bytes) {
  while (true) {
    if (ERR_peek_error() != 0) ERR_clear_error();
    const int result = call();
    const int error = SSL_get_error(ssl(), result);
    absl::Status status;
    if (error != SSL_ERROR_NONE && error != SSL_ERROR_WANT_READ) status = TlsError(what, error);
    // After a failure, this is the alert that tells the peer why.
    if (!buffers.unsent.empty()) {
      const std::string records = std::exchange(buffers.unsent, std::string());
      const absl::Status written = co_await channel.WriteAll(records);
      if (!written.ok()) status.Update(ChannelError(what, written));
    }
    if (!status.ok()) co_return status;
    if (error == SSL_ERROR_NONE) co_return static_cast<size_t>(result);
    char* const space = buffers.received.Room(read_bytes);
    const absl::StatusOr<size_t> count = co_await channel.ReadSome(space, read_bytes);
    if (!count.ok()) co_return ChannelError(what, count.status());
    buffers.received.Add(*count);
  }
}

TlsLayer::TlsLayer(ByteChannel& channel, std::shared_ptr<const TlsContext> context)
    : impl_(std::make_unique<Impl>(channel, std::move(context))) {}
TlsLayer::~TlsLayer() = default;

absl::Status TlsLayer::Prepare(const std::string& server_name) {
  SSL* ssl = impl_->ssl();
  if (server_name.empty()) {
    if (impl_->context->verifies()) {
      return absl::InvalidArgumentError("TLS: no name to verify the peer by");
    }
    return absl::OkStatus();
  }
  const std::optional<IpAddress> address = IpAddress::Parse(server_name);
  bool prepared = false;
  if (address) {  // RFC 6066 section 3: literal addresses are not permitted in SNI.
    prepared = X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), server_name.c_str()) == 1;
  } else {
    SSL_set_hostflags(ssl, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
    prepared = SSL_set_tlsext_host_name(ssl, server_name.c_str()) == 1 &&
               SSL_set1_host(ssl, server_name.c_str()) == 1;
  }
  if (!prepared) {
    ERR_clear_error();
    return MakeStatus(absl::StatusCode::kInvalidArgument, "TLS: not a usable name: {}",
                      server_name);
  }
  facts_.server_name = server_name;
  return impl_->context->demand() == nullptr ? absl::OkStatus() : impl_->PrepareDemand();
}

void TlsLayer::LearnFacts(bool is_server) {
  SSL* ssl = impl_->ssl();
  facts_.active = true;
  facts_.resumed = SSL_session_reused(ssl) == 1;
  facts_.version = SSL_get_version(ssl);
  const char* cipher = SSL_get_cipher_name(ssl);
  facts_.cipher = cipher != nullptr ? cipher : "";
  if (is_server) {
    const char* name = SSL_get_servername(ssl, TLSEXT_NAMETYPE_host_name);
    facts_.server_name = name != nullptr ? name : "";
    return;
  }
  const long result = SSL_get_verify_result(ssl);
  const bool named = !facts_.server_name.empty();
  const bool has_certificate = SSL_get0_peer_certificate(ssl) != nullptr;
  facts_.verified = has_certificate && named && result == X509_V_OK;
  if (!has_certificate) {
    facts_.verify_error = "no certificate";
  } else if (result != X509_V_OK) {
    facts_.verify_error = X509_verify_cert_error_string(result);
  } else if (!named) {
    facts_.verify_error = "no name to verify by";
  }
}

asio::awaitable<absl::Status> TlsLayer::HandshakeServer() {
  int reason = 0;
  std::function<int()> call = [ssl = impl_->ssl(), &reason] {
    const int result = SSL_accept(ssl);
    reason = ERR_GET_REASON(ERR_peek_error());
    return result;
  };
  const absl::StatusOr<size_t> done = co_await impl_->Run("TLS handshake", std::move(call));
  absl::Status status = done.status();
  if (status.ok()) LearnFacts(/*is_server=*/true);
  if (!absl::IsAborted(status)) co_return status;
  if (reason == 0 && SSL_get_state(impl_->ssl()) == TLS_ST_BEFORE) {
    co_return absl::OutOfRangeError("the client closed the connection before the TLS handshake");
  }
  const std::string cause = ExplainClientError(impl_->ssl(), reason);
  if (!cause.empty()) status = MakeStatus(status.code(), "{} ({})", cause, Message(status));
  co_return status;
}

asio::awaitable<absl::Status> TlsLayer::HandshakeClient(std::string server_name, IpAddress source,
                                                        Endpoint peer) {
  absl::Status prepared = Prepare(server_name);
  if (!prepared.ok()) co_return prepared;
  SSL* const ssl = impl_->ssl();
  TlsSessionCache& sessions = impl_->context->sessions();
  std::string key = TlsSessionCache::KeyOf(server_name, source, peer, impl_->context->demand());
  // The system's clock, by which OpenSSL checks certificates.
  const std::optional<absl::Time> offered = sessions.Offer(key, ssl, absl::Now());
  absl::Status done = co_await ConnectAndVerify();
  // Some servers break off every handshake that offers a session.
  if (offered && !done.ok()) sessions.Disable(key, absl::Now());
  if (!done.ok()) co_return done;
  impl_->session_key = std::move(key);
  impl_->session_expiry =
      offered && facts_.resumed ? *offered : TlsSessionCache::ExpiryOf(ssl, absl::Now());
  co_return done;
}

asio::awaitable<absl::Status> TlsLayer::ConnectAndVerify() {
  std::function<int()> call = [ssl = impl_->ssl()] { return SSL_connect(ssl); };
  const absl::StatusOr<size_t> done = co_await impl_->Run("TLS handshake", std::move(call));
  if (!done.ok()) {
    const long result = SSL_get_verify_result(impl_->ssl());
    if (impl_->context->verifies() && result != X509_V_OK) {
      co_return MakeStatus(absl::StatusCode::kAborted, "TLS handshake: certificate: {}",
                           X509_verify_cert_error_string(result));
    }
    co_return done.status();
  }
  LearnFacts(/*is_server=*/false);
  if (impl_->context->demand() != nullptr) {
    const std::string fault = impl_->demand.FaultOf(impl_->ssl());
    if (!fault.empty()) co_return absl::AbortedError(fault);
  }
  co_return absl::OkStatus();
}

asio::awaitable<absl::StatusOr<size_t>> TlsLayer::ReadSome(char* to, size_t size) {
  auto read = [impl = impl_.get(), to, size] {
    const int count = SSL_read(impl->ssl(), to, static_cast<int>(size));
    if (count > 0) impl->StoreSession();
    return count;
  };
  return impl_->Run("read", read, std::max<size_t>(size, SSL3_RT_MAX_PLAIN_LENGTH));
}

asio::awaitable<absl::Status> TlsLayer::WriteAll(std::string_view bytes) {
  const size_t records = bytes.size() / SSL3_RT_MAX_PLAIN_LENGTH + 1;
  impl_->buffers.unsent.reserve(bytes.size() + records * SSL3_RT_SEND_MAX_ENCRYPTED_OVERHEAD);
  return WithoutCount(impl_->Run("write", [ssl = impl_->ssl(), bytes] {
    return SSL_write(ssl, bytes.data(), static_cast<int>(bytes.size()));
  }));
}

asio::awaitable<absl::Status> TlsLayer::ShutdownSend() {
  // Sends our close_notify, then waits for the peer's; the stream's deadline bounds the wait.
  // Either way nothing is left to read afterwards.
  std::function<int()> call = [ssl = impl_->ssl()] {
    const int result = SSL_shutdown(ssl);
    return result == 0 ? SSL_shutdown(ssl) : result;
  };
  const absl::StatusOr<size_t> done = co_await impl_->Run("shutdown", std::move(call));
  if (!done.ok()) co_return done.status();
  co_return absl::AbortedError("shutdown: the peer closed too");
}

std::optional<std::string> TlsLayer::ChannelBinding(std::string_view type) const {
  SSL* ssl = impl_->ssl();
  if (!facts_.active) return std::nullopt;
  if (type == "tls-exporter") {
    // RFC 9266 section 2; with TLS 1.2 only when the extended master secret is in use (4.2).
    if (SSL_version(ssl) < TLS1_3_VERSION && SSL_get_extms_support(ssl) != 1) return std::nullopt;
    static constexpr std::string_view kLabel = "EXPORTER-Channel-Binding";
    std::string binding(32, '\0');
    if (SSL_export_keying_material(ssl, reinterpret_cast<unsigned char*>(binding.data()),
                                   binding.size(), kLabel.data(), kLabel.size(), nullptr, 0,
                                   1) != 1) {
      ERR_clear_error();
      return std::nullopt;
    }
    return binding;
  }
  if (type == "tls-unique") {
    // Not defined for TLS 1.3, and not unique without the extended master secret (RFC 7627 5.4).
    if (SSL_version(ssl) >= TLS1_3_VERSION || SSL_get_extms_support(ssl) != 1) return std::nullopt;
    // RFC 5929 3.1: the first Finished message. In a resumed handshake that is the server's.
    const bool is_ours = (SSL_is_server(ssl) == 1) == (SSL_session_reused(ssl) == 1);
    std::string binding(EVP_MAX_MD_SIZE, '\0');
    binding.resize(is_ours ? SSL_get_finished(ssl, binding.data(), binding.size())
                           : SSL_get_peer_finished(ssl, binding.data(), binding.size()));
    return binding;
  }
  if (type == "tls-server-end-point") {
    X509* certificate =
        SSL_is_server(ssl) ? SSL_get_certificate(ssl) : SSL_get0_peer_certificate(ssl);
    if (certificate == nullptr) return std::nullopt;
    // RFC 5929 4.1: the hash of the signature, but never a weaker one than SHA-256.
    int digest_nid = NID_undef;
    if (X509_get_signature_info(certificate, &digest_nid, nullptr, nullptr, nullptr) != 1) {
      ERR_clear_error();
      return std::nullopt;
    }
    const EVP_MD* digest = EVP_sha256();
    if (digest_nid == NID_sha384) digest = EVP_sha384();
    if (digest_nid == NID_sha512) digest = EVP_sha512();
    std::string binding(EVP_MAX_MD_SIZE, '\0');
    unsigned int size = 0;
    if (X509_digest(certificate, digest, reinterpret_cast<unsigned char*>(binding.data()), &size) !=
        1) {
      ERR_clear_error();
      return std::nullopt;
    }
    binding.resize(size);
    return binding;
  }
  return std::nullopt;
}

}  // namespace holdfast::smtp
