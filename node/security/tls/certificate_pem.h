// node/security/tls/certificate_pem.h
// Reads certificates and keys from PEM text as CAs and editors leave it: in any order, in one file
// or several, with repeated certificates, other text, indentation, CRLF or a byte order mark.
// Threads: thread-safe.
// Errors:  kInvalidArgument, with the file, the cause and what to do.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "node/security/tls/certificate_facts.h"
#include "smtp/stream/tls_context.h"

namespace holdfast::node {

inline constexpr size_t kPemBytesMax = 1 << 20;  // Of all files together.
inline constexpr size_t kChainBytesMax = 32 << 10;

struct PemFile {
  std::string name;  // For errors.
  std::string text;
};

struct CertifiedKey {
  std::string chain_pem;  // The key's certificate, then its issuers in order.
  std::string key_pem;
  CertificateFacts facts;
  bool lacks_issuer = false;  // It is not self-signed, and came without its issuer's certificate.
};

// The files must have one private key and its certificate, which a TLS server can load.
// Certificates outside its chain are dropped. Dates are not checked.
absl::StatusOr<CertifiedKey> ReadCertificatePem(const std::vector<PemFile>& files);

// Whether the chain is valid at `now`, and leads to one of the system's certificate authorities.
bool IsPubliclyTrusted(std::string_view chain_pem, absl::Time now);

// Of the first certificate; nullopt if there is none.
std::optional<CertificateFacts> ReadCertificateFacts(std::string_view pem);
std::optional<CertificateFacts> ReadCertificateFacts(const smtp::TlsContext& tls);

}  // namespace holdfast::node
