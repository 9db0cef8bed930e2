#include "smtp/dns/dane.h"

#include <openssl/err.h>
#include <openssl/x509.h>

#include <algorithm>
#include <utility>

#include "base/text.h"

namespace holdfast::smtp {
namespace {

constexpr uint8_t kAuthority = 2;  // DANE-TA
constexpr uint8_t kKeyItself = 3;  // DANE-EE
constexpr uint8_t kWhole = 0;
constexpr uint8_t kSha256 = 1;
constexpr uint8_t kSha512 = 2;

// The TLS library skips a record that it cannot parse. If that were the only one, any certificate
// would pass as authenticated by DANE.
bool HoldsCertificateOrKey(const TlsaRecord& record) {
  const auto* next = reinterpret_cast<const unsigned char*>(record.association.data());
  const auto* const end = next + record.association.size();
  bool parsed = false;
  if (record.selector == 0) {
    X509* const certificate = d2i_X509(nullptr, &next, end - next);
    parsed = certificate != nullptr && X509_get0_pubkey(certificate) != nullptr;
    X509_free(certificate);
  } else {
    EVP_PKEY* const key = d2i_PUBKEY(nullptr, &next, end - next);
    parsed = key != nullptr;
    EVP_PKEY_free(key);
  }
  ERR_clear_error();
  return parsed && next == end;
}

// RFC 7672 3.1.3: usages 0 and 1 need mutually trusted CAs, which SMTP does not have.
bool IsUsable(const TlsaRecord& record) {
  if (record.usage != kAuthority && record.usage != kKeyItself) return false;
  if (record.selector > 1) return false;
  const size_t bytes = record.association.size();
  return (record.matching_type == kWhole && HoldsCertificateOrKey(record)) ||
         (record.matching_type == kSha256 && bytes == 32) ||
         (record.matching_type == kSha512 && bytes == 64);
}

}  // namespace

std::string TlsaName(std::string_view host, uint16_t port) {
  return format("_{}._tcp.{}", port, host);
}

std::vector<std::string> TlsaBases(const std::string& host, const std::string& canonical) {
  if (canonical.empty() || canonical == host) return {host};
  return {canonical, host};
}

std::shared_ptr<const HostDemand> DemandOf(const DaneHost& host, const TlsaAnswer& answer) {
  HostDemand demand;
  demand.whose = host.host;
  demand.by = "DANE";
  if (IsUnknown(answer.status)) {
    // RFC 7672 2.1.3: a failed lookup must not count as absence, or an attacker who blocks the
    // answer could downgrade the connection.
    demand.kind = HostDemand::Kind::kNothingWillDo;
    demand.why =
        format("the TLSA lookup for {} failed, so its DANE requirements are unknown: {}{}{}",
               host.host, ToString(answer.status), answer.why.empty() ? "" : ": ", answer.why);
    return std::make_shared<const HostDemand>(std::move(demand));
  }
  if (answer.status != DnsStatus::kOk || !answer.secure) return nullptr;
  for (const TlsaRecord& record : answer.records) {
    if (IsUsable(record)) demand.tlsa.push_back(record);
  }
  // RFC 7672 2.2: unusable records still make TLS mandatory.
  demand.kind = demand.tlsa.empty() ? HostDemand::Kind::kTls : HostDemand::Kind::kDane;
  if (demand.tlsa.empty()) return std::make_shared<const HostDemand>(std::move(demand));
  demand.names.push_back(host.base);
  // RFC 7672 3.2.2: with DANE-TA, the certificate may name the destination domain instead.
  const bool names_count =
      std::any_of(demand.tlsa.begin(), demand.tlsa.end(),
                  [](const TlsaRecord& record) { return record.usage == kAuthority; });
  if (names_count && !host.domain.empty() && host.domain != host.base) {
    demand.names.push_back(host.domain);
  }
  return std::make_shared<const HostDemand>(std::move(demand));
}

}  // namespace holdfast::smtp
