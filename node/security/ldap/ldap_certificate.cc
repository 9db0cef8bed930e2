#include "node/security/ldap/ldap_certificate.h"

#include <absl/cleanup/cleanup.h>
#include <openssl/err.h>
#include <openssl/x509.h>
#include <openssl/x509v3.h>

#include <array>
#include <memory>

#include "base/text.h"

namespace holdfast::node {
namespace {

// OpenSSL escapes all bytes that are not printable ASCII.
std::string DistinguishedNameText(const X509_NAME* name) {
  std::array<char, 200> text = {};
  X509_NAME_oneline(name, text.data(), text.size());
  return text.data();
}

}  // namespace

std::string ExplainRefusedCertificate(std::string_view der, const std::string& host,
                                      std::string_view authority_file) {
  const absl::Cleanup clear = [] { ERR_clear_error(); };
  const auto* bytes = reinterpret_cast<const unsigned char*>(der.data());
  const std::unique_ptr<X509, decltype(&X509_free)> owned(
      d2i_X509(nullptr, &bytes, static_cast<long>(der.size())), X509_free);
  X509* const certificate = owned.get();
  if (certificate == nullptr) return "the server has sent no valid certificate";
  if (X509_check_host(certificate, host.data(), host.size(), 0, nullptr) != 1 &&
      X509_check_ip_asc(certificate, host.c_str(), 0) != 1) {
    return format("the server has no certificate for {}; its subject is `{}`", host,
                  DistinguishedNameText(X509_get_subject_name(certificate)));
  }
  if (X509_cmp_current_time(X509_get0_notAfter(certificate)) < 0)
    return "the server's certificate has expired";
  if (X509_cmp_current_time(X509_get0_notBefore(certificate)) > 0)
    return "the server's certificate is not yet valid; check this node's clock";
  return format(
      "no valid chain leads from the server's certificate, issued by `{}`, to a certificate "
      "authority in {}",
      DistinguishedNameText(X509_get_issuer_name(certificate)), authority_file);
}

}  // namespace holdfast::node
