#include "smtp/stream/tls_demand.h"

#include <absl/time/time.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>
#include <openssl/x509v3.h>

#include <cstddef>
#include <ctime>
#include <memory>
#include <vector>

#include "base/check.h"
#include "base/status.h"

namespace holdfast::smtp {
namespace {

constexpr size_t kNamesTold = 3;
constexpr size_t kNameBytesMax = 100;

std::string DateOf(const ASN1_TIME* time) {
  struct tm parts{};
  if (ASN1_TIME_to_tm(time, &parts) != 1) return "at an invalid time";
  return absl::FormatTime("%Y-%m-%d", absl::FromTM(parts, absl::UTCTimeZone()),
                          absl::UTCTimeZone());
}

void FreeNames(GENERAL_NAMES* names) { GENERAL_NAMES_free(names); }

std::string NamesOf(X509* certificate) {
  const std::unique_ptr<GENERAL_NAMES, void (*)(GENERAL_NAMES*)> names(
      static_cast<GENERAL_NAMES*>(
          X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)),
      &FreeNames);
  std::string text;
  size_t told = 0;
  for (int i = 0; names != nullptr && i < sk_GENERAL_NAME_num(names.get()); ++i) {
    const GENERAL_NAME* const name = sk_GENERAL_NAME_value(names.get(), i);
    if (name->type != GEN_DNS) continue;
    if (++told > kNamesTold) return text + " and others";
    const ASN1_IA5STRING* const dns = name->d.dNSName;
    const std::string_view bytes(reinterpret_cast<const char*>(ASN1_STRING_get0_data(dns)),
                                 static_cast<size_t>(ASN1_STRING_length(dns)));
    text += (text.empty() ? "" : ", ") + std::string(bytes.substr(0, kNameBytesMax));
  }
  return text.empty() ? "no host" : text;
}

std::string FaultOfCertificate(X509* certificate, long result) {
  switch (result) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
      // The expired certificate may be that of a CA.
      if (X509_cmp_current_time(X509_get0_notAfter(certificate)) > 0) {
        return "a CA certificate in its chain has expired";
      }
      return format("the certificate expired {}", DateOf(X509_get0_notAfter(certificate)));
    case X509_V_ERR_CERT_NOT_YET_VALID:
      return format("the certificate is not valid before {}",
                    DateOf(X509_get0_notBefore(certificate)));
    case X509_V_ERR_HOSTNAME_MISMATCH:
      return format("the certificate is for {}", NamesOf(certificate));
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
      return "the certificate is self-signed";
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
      return "the certificate is not from a trusted CA";
    case X509_V_ERR_DANE_NO_MATCH:
      return "the certificate matches none of them";
    default:
      return format("certificate: {}", X509_verify_cert_error_string(result));
  }
}

bool AddRecord(SSL* ssl, const TlsaRecord& record) {
  const auto* const bytes = reinterpret_cast<const unsigned char*>(record.association.data());
  // 0: it makes no sense, such as a certificate that is none. RFC 7672 2.1: as if it weren't there.
  return SSL_dane_tlsa_add(ssl, record.usage, record.selector, record.matching_type, bytes,
                           record.association.size()) > 0;
}

bool SetNames(SSL* ssl, const std::vector<std::string>& names) {
  SSL_set_hostflags(ssl, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
  if (SSL_set_tlsext_host_name(ssl, names.front().c_str()) != 1) return false;
  if (SSL_set1_host(ssl, names.front().c_str()) != 1) return false;
  for (size_t i = 1; i < names.size(); ++i) {
    if (SSL_add1_host(ssl, names[i].c_str()) != 1) return false;
  }
  return true;
}

}  // namespace

absl::Status TlsDemand::Prepare(SSL* ssl, const HostDemand& demand, bool or_verify) {
  using enum HostDemand::Kind;
  HOLDFAST_CHECK(demand.kind == kCertificate || demand.kind == kDane);
  HOLDFAST_CHECK(!demand.names.empty());
  SSL_set_verify(ssl, SSL_VERIFY_NONE, nullptr);
  const std::string& host = demand.names.front();
  if (demand.kind == kDane && SSL_dane_enable(ssl, host.c_str()) <= 0) {
    ERR_clear_error();
    return MakeStatus(absl::StatusCode::kInvalidArgument, "TLS: not a usable name: {}", host);
  }
  if (!SetNames(ssl, demand.names)) {
    ERR_clear_error();
    return MakeStatus(absl::StatusCode::kInvalidArgument, "TLS: not a usable name: {}", host);
  }
  certificate_counts_ = demand.kind == kCertificate || or_verify;
  if (demand.kind == kDane) {
    // RFC 7672 3.1.1: with usage 3 neither names nor dates of the certificate count.
    SSL_dane_set_flags(ssl, DANE_FLAG_NO_DANE_EE_NAMECHECKS);
    for (const TlsaRecord& record : demand.tlsa) certificate_counts_ |= AddRecord(ssl, record);
    ERR_clear_error();
  }
  return absl::OkStatus();
}

std::string TlsDemand::FaultOf(SSL* ssl) const {
  if (!certificate_counts_) return "";
  X509* const certificate = SSL_get0_peer_certificate(ssl);
  if (certificate == nullptr) return "the host presents no certificate";
  const long result = SSL_get_verify_result(ssl);
  return result == X509_V_OK ? "" : FaultOfCertificate(certificate, result);
}

}  // namespace holdfast::smtp
