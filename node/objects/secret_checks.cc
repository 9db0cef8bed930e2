#include "node/objects/secret_checks.h"

#include <absl/strings/escaping.h>
#include <openssl/err.h>
#include <openssl/x509.h>

#include <algorithm>

#include "base/utf8.h"
#include "node/common/error_detail.h"
#include "node/config/config_values.h"

namespace holdfast::node {
namespace {

constexpr size_t kAuthorityBytesMax = 32 << 10;

// PEM certificates and keys, and JSON key files, have several lines. A password has one, so a
// longer file is probably the wrong file.
bool HasLines(const std::string& value) {
  const size_t begin = value.find_first_not_of(" \t\r\n");
  return begin != std::string::npos && (value[begin] == '{' || value.contains("-----BEGIN "));
}

// OpenSSL's own reader skips a block that is indented or follows other text.
bool HasCertificate(std::string pem) {
  constexpr std::string_view kLabelEnd = "CERTIFICATE-----";
  std::erase(pem, '\0');  // UTF-16.
  const size_t label = pem.find(kLabelEnd);
  const size_t end = pem.find("-----END ", label);
  const size_t begin = label + kLabelEnd.size();
  std::string der;
  if (end == pem.npos || !absl::Base64Unescape(pem.substr(begin, end - begin), &der)) return false;
  const auto* bytes = reinterpret_cast<const unsigned char*>(der.data());
  X509* const certificate = d2i_X509(nullptr, &bytes, std::ssize(der));
  const bool is_valid = certificate != nullptr;
  X509_free(certificate);
  ERR_clear_error();
  return is_valid;
}

}  // namespace

absl::Status CheckObjectName(std::string_view noun, std::string_view name) {
  if (IsPlainName(name)) return absl::OkStatus();
  return InvalidInput(
      "name", "invalid {} name: expected 1 to 64 of the characters a-z A-Z 0-9 - _ .", noun);
}

absl::Status CheckSecretValue(const std::string& value) {
  if (value.empty()) return absl::InvalidArgumentError("the value is empty");
  const bool has_lines = HasLines(value);
  if (!IsUtf8(value) || std::any_of(value.begin(), value.end(), [has_lines](char c) {
        if (has_lines && (c == '\n' || c == '\r' || c == '\t')) return false;
        return static_cast<unsigned char>(c) < ' ' || c == 0x7f;
      })) {
    return absl::InvalidArgumentError(
        "the value must be a single line of UTF-8 text, PEM or JSON, with nothing else in its "
        "file");
  }
  if (value.size() <= kSecretBytesMax) return absl::OkStatus();
  return InvalidInput("value", "the value has {} bytes; the limit is {}", value.size(),
                      kSecretBytesMax);
}

absl::Status CheckSecretExpiry(absl::Time expires, absl::Time now) {
  if (expires > now) return absl::OkStatus();
  return InvalidInput("expires", "the expiry date is in the past");
}

absl::Status CheckAuthorityPem(const std::string& pem) {
  if (pem.size() <= kAuthorityBytesMax && pem.find("PRIVATE KEY") == pem.npos &&
      HasCertificate(pem))
    return absl::OkStatus();
  return InvalidInput("authority",
                      "invalid certificate authority: expected PEM certificates without a private "
                      "key, at most 32 KiB");
}

}  // namespace holdfast::node
