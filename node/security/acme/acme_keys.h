// node/security/acme/acme_keys.h
// The cryptography of ACME: the account's key, which signs requests, and the key and signing
// request of a certificate. Private keys are PEM text.
// Threads: thread-safe.
// Errors:  kInvalidArgument: the key is unreadable or of the wrong type.
#pragma once

#include <string>
#include <string_view>

#include "base/status.h"

namespace holdfast::node {

class AcmeAccountKey {
 public:
  static AcmeAccountKey Generate();  // ECDSA P-256.
  static absl::StatusOr<AcmeAccountKey> Read(std::string pem);

  const std::string& pem() const { return pem_; }
  // The public key as JSON, in the canonical form of RFC 7638.
  const std::string& jwk() const { return jwk_; }
  std::string Thumbprint() const;
  // A flattened JSON Web Signature (RFC 7515 7.2.2). `header` must name the algorithm ES256.
  std::string Sign(std::string_view header, std::string_view payload) const;

 private:
  AcmeAccountKey() = default;

  std::string pem_;
  std::string jwk_;
};

// RSA 2048, because some mail clients and servers still lack ECDSA.
std::string GenerateCertificateKey();

// PKCS #10 for one DNS name, as base64url of DER.
absl::StatusOr<std::string> SigningRequest(const std::string& name, const std::string& key_pem);

// Whether `text` is not empty and has only characters of base64url, without padding.
bool IsBase64Url(std::string_view text);

}  // namespace holdfast::node
