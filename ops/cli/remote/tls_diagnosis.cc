#include "ops/cli/remote/tls_diagnosis.h"

#include <absl/cleanup/cleanup.h>
#include <fmt/ranges.h>
#include <netdb.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <cstring>
#include <memory>

#include "base/clock.h"
#include "base/shell_word.h"
#include "base/text.h"
#include "ops/cli/setup/certificates.h"
#include "raft/transport/peer_address.h"

namespace holdfast::cli {
namespace {

using OwnedBio = std::unique_ptr<BIO, decltype(&BIO_free_all)>;

constexpr timeval kDiagnosisPatience{2, 0};

OwnedBio BioOver(const std::string& text) {
  return {BIO_new_mem_buf(text.data(), static_cast<int>(text.size())), BIO_free_all};
}

absl::StatusOr<int> OpenTcp(const raft::HostAndPort& address) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  const std::string port = std::to_string(address.port);
  if (const int error = getaddrinfo(address.host.c_str(), port.c_str(), &hints, &found)) {
    return absl::UnavailableError(format("cannot resolve the name: {}", gai_strerror(error)));
  }
  const absl::Cleanup release = [found] { freeaddrinfo(found); };
  int error = 0;
  for (const addrinfo* one = found; one != nullptr; one = one->ai_next) {
    const int stream = socket(one->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (stream < 0) continue;
    for (const int option : {SO_SNDTIMEO, SO_RCVTIMEO}) {
      setsockopt(stream, SOL_SOCKET, option, &kDiagnosisPatience, sizeof kDiagnosisPatience);
    }
    if (connect(stream, one->ai_addr, one->ai_addrlen) == 0) return stream;
    error = errno == EINPROGRESS ? ETIMEDOUT : errno;
    close(stream);
  }
  return absl::UnavailableError(format("{} (is holdfastd running?)", std::strerror(error)));
}

// False: the certificate and the key are not a pair.
bool LoadCredentials(const admin::AdminBundle& credentials, SSL_CTX* context) {
  const OwnedBio authorities = BioOver(credentials.authority());
  while (X509* const one = PEM_read_bio_X509(authorities.get(), nullptr, nullptr, nullptr)) {
    X509_STORE_add_cert(SSL_CTX_get_cert_store(context), one);
    X509_free(one);
  }
  std::string no_passphrase;
  X509* const own =
      PEM_read_bio_X509(BioOver(credentials.certificate()).get(), nullptr, nullptr, nullptr);
  EVP_PKEY* const key = PEM_read_bio_PrivateKey(BioOver(credentials.key()).get(), nullptr, nullptr,
                                                no_passphrase.data());
  const bool loaded = own != nullptr && key != nullptr &&
                      SSL_CTX_use_cert_and_key(context, own, key, nullptr, 1) == 1;
  X509_free(own);
  EVP_PKEY_free(key);
  ERR_clear_error();
  return loaded;
}

admin::Certificate FirstCertificate(std::string_view pem) {
  const absl::StatusOr<admin::CertificateList> list = ReadCertificates(pem, SystemClock().Now());
  return list.ok() ? list->certificates(0) : admin::Certificate();
}

std::string NamesIn(X509* certificate) {
  const OwnedBio pem(BIO_new(BIO_s_mem()), BIO_free_all);
  PEM_write_bio_X509(pem.get(), certificate);
  char* bytes = nullptr;
  const auto size = static_cast<size_t>(BIO_get_mem_data(pem.get(), &bytes));
  const admin::Certificate read = FirstCertificate({bytes, size});
  return read.hosts().empty() ? read.subject() : format("{}", fmt::join(read.hosts(), ", "));
}

// Empty if the handshake succeeds.
std::string HandshakeProblem(SSL* tls, const std::string& host, const std::string& own_pem) {
  constexpr std::array<unsigned char, 3> kHttp2 = {2, 'h', '2'};
  SSL_set_alpn_protos(tls, kHttp2.data(), kHttp2.size());
  SSL_set1_host(tls, host.c_str());
  // The handshake goes on after a failed verification, so that the certificate can be shown.
  const bool connected = SSL_connect(tls) == 1;
  X509* const peer = SSL_get0_peer_certificate(tls);
  if (peer == nullptr) return "no certificate was received; is this the port of admin.tcp?";
  const long verdict = SSL_get_verify_result(tls);
  if (verdict == X509_V_ERR_HOSTNAME_MISMATCH || verdict == X509_V_ERR_IP_ADDRESS_MISMATCH) {
    return format("the node's certificate is not valid for {}, only for {}", host, NamesIn(peer));
  }
  if (verdict != X509_V_OK) {
    return format("the node's certificate is not trusted: {}; it may be of another cluster",
                  X509_verify_cert_error_string(verdict));
  }
  // With TLS 1.3, a client learns of its refusal only when it reads.
  char first = 0;
  if (connected &&
      (SSL_read(tls, &first, 1) == 1 || SSL_get_error(tls, 0) == SSL_ERROR_WANT_READ)) {
    return "";
  }
  const admin::Certificate own = FirstCertificate(own_pem);
  if (own.validity() != "valid") return format("the client certificate is {}", own.validity());
  return format(
      "the node refused the client certificate; its CA, {}, must be in the node's "
      "admin.tcp.admin_authority_file",
      own.issuer());
}

}  // namespace

std::string DiagnoseConnection(const std::string& address, const admin::AdminBundle& credentials) {
  const std::optional<raft::HostAndPort> parsed = raft::ReadHostAndPort(address);
  if (!parsed) return "expected HOST:PORT";
  const absl::StatusOr<int> stream = OpenTcp(*parsed);
  if (!stream.ok()) return std::string(Message(stream.status()));
  SSL_CTX* const context = SSL_CTX_new(TLS_client_method());
  const bool loaded = LoadCredentials(credentials, context);
  SSL* const tls = SSL_new(context);
  // OpenSSL writes without MSG_NOSIGNAL.
  const auto handler = std::signal(SIGPIPE, SIG_IGN);
  const absl::Cleanup release = [&] {
    SSL_free(tls);
    SSL_CTX_free(context);
    close(*stream);
    (void)std::signal(SIGPIPE, handler);
    ERR_clear_error();
  };
  if (!loaded) return "TLS failed: the client certificate and its key are damaged or do not match";
  SSL_set_fd(tls, *stream);
  const std::string problem = HandshakeProblem(tls, parsed->host, credentials.certificate());
  return problem.empty() ? "no gRPC connection could be made" : "TLS failed: " + problem;
}

std::string ExpiryWarning(const admin::AdminBundle& credentials, const std::string& context) {
  const admin::Certificate own = FirstCertificate(credentials.certificate());
  const absl::Time end = absl::FromUnixSeconds(own.not_after().seconds());
  const absl::Duration left = end - SystemClock().Now();
  if (own.role().empty() || left < absl::ZeroDuration() || left > absl::Hours(30 * 24)) return "";
  return format(
      "warning: your certificate expires at {0}; to renew it, run `holdfast cert admin --ca "
      "CA_DIRECTORY --name {1} --role {2} --admin-address {3} --force`, and then `holdfast context "
      "add {4} --bundle {1}.bundle --force`\n",
      absl::FormatTime("%Y-%m-%d %H:%M UTC", end, absl::UTCTimeZone()), ShellWord(own.name()),
      ShellWord(own.role()),
      credentials.addresses().empty() ? "HOST" : ShellWord(credentials.addresses(0)),
      context.empty() ? "NAME" : ShellWord(context));
}

}  // namespace holdfast::cli
