#include "node/admin/doctor/probes.h"

#include <openssl/err.h>
#include <openssl/ssl.h>

#include <memory>

#include "base/check.h"
#include "smtp/stream/system_roots.h"

namespace holdfast::node {
namespace {

constexpr int kHandshakeRoundsMax = 32;

absl::Time TimeOfAsn1(const ASN1_TIME* time) {
  struct tm parts{};
  return ASN1_TIME_to_tm(time, &parts) == 1 ? absl::FromTM(parts, absl::UTCTimeZone())
                                            : absl::UnixEpoch();
}

}  // namespace

std::optional<ObservedCertificate> PresentedBy(const smtp::TlsContext& server,
                                               const std::string& name) {
  using Session = std::unique_ptr<SSL, decltype(&SSL_free)>;
  const std::unique_ptr<SSL_CTX, decltype(&SSL_CTX_free)> roots(SSL_CTX_new(TLS_client_method()),
                                                                SSL_CTX_free);
  HOLDFAST_CHECK(roots != nullptr);
  smtp::UseSystemRoots(roots.get());
  const Session client(SSL_new(roots.get()), SSL_free);
  const Session served(SSL_new(server.native()), SSL_free);
  BIO* client_end = nullptr;
  BIO* server_end = nullptr;
  HOLDFAST_CHECK(client && served && BIO_new_bio_pair(&client_end, 0, &server_end, 0) == 1);
  SSL_set_app_data(served.get(), const_cast<smtp::TlsContext*>(&server));  // For its selector.
  SSL_set_bio(client.get(), client_end, client_end);
  SSL_set_bio(served.get(), server_end, server_end);
  if (!name.empty()) {
    SSL_set_tlsext_host_name(client.get(), name.c_str());
    SSL_set1_host(client.get(), name.c_str());
  }
  for (int round = 0; round < kHandshakeRoundsMax && SSL_connect(client.get()) != 1; ++round) {
    SSL_accept(served.get());
  }
  ERR_clear_error();  // Later callers must not find these errors in OpenSSL's queue.
  const X509* const leaf = SSL_get0_peer_certificate(client.get());
  if (leaf == nullptr) return std::nullopt;
  const auto result = SSL_get_verify_result(client.get());
  return ObservedCertificate{TimeOfAsn1(X509_get0_notBefore(leaf)),
                             TimeOfAsn1(X509_get0_notAfter(leaf)),
                             result == X509_V_OK ? "" : X509_verify_cert_error_string(result)};
}

}  // namespace holdfast::node
