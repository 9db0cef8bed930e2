#include "node/admin/accounts/totp.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>

#include <array>

#include "base/check.h"
#include "base/text.h"
#include "node/security/auth/password.h"

namespace holdfast::node {
namespace {

constexpr int64_t kTotpStepSeconds = 30;
constexpr std::string_view kBase32Digits = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";

int64_t TotpStep(absl::Time at) { return absl::ToUnixSeconds(at) / kTotpStepSeconds; }

}  // namespace

// RFC 4226 section 5.3.
std::string TotpCode(std::string_view secret, absl::Time at) {
  std::array<unsigned char, 8> counter{};
  for (size_t i = 0; i < counter.size(); ++i) {
    counter[i] = static_cast<unsigned char>(TotpStep(at) >> (56 - 8 * i));
  }
  std::array<unsigned char, SHA_DIGEST_LENGTH> hash{};
  HOLDFAST_CHECK(HMAC(EVP_sha1(), secret.data(), static_cast<int>(secret.size()), counter.data(),
                      counter.size(), hash.data(), nullptr) != nullptr)
      << "OpenSSL can't hash";
  const size_t offset = hash.back() & 0xfU;
  uint32_t number = 0;
  for (size_t i = 0; i < 4; ++i) number = number << 8 | hash[offset + i];
  return format("{:06}", (number & 0x7fffffffU) % 1'000'000);
}

std::optional<int64_t> MatchTotp(std::string_view secret, std::string code, absl::Time now) {
  std::erase(code, ' ');
  std::optional<int64_t> step;
  for (const int64_t seconds : {-kTotpStepSeconds, int64_t{0}, kTotpStepSeconds}) {
    const absl::Time at = now + absl::Seconds(seconds);
    if (SameBytes(TotpCode(secret, at), code)) step = TotpStep(at);
  }
  return step;
}

std::string TotpSecretText(std::string_view secret) {
  std::string text;
  uint32_t pending = 0;
  int bits = 0;
  for (const char byte : secret) {
    pending = pending << 8 | static_cast<unsigned char>(byte);
    for (bits += 8; bits >= 5; bits -= 5) text += kBase32Digits[(pending >> (bits - 5)) & 31];
  }
  return text;
}

std::optional<std::string> ParseTotpSecret(std::string_view text) {
  if (text.size() * 5 != kTotpSecretBytes * 8) return std::nullopt;
  std::string secret;
  size_t pending = 0;
  int bits = 0;
  for (const char digit : text) {
    const size_t value = kBase32Digits.find(digit);
    if (value == std::string_view::npos) return std::nullopt;
    pending = pending << 5 | value;
    for (bits += 5; bits >= 8; bits -= 8) secret += static_cast<char>(pending >> (bits - 8));
  }
  return secret;
}

}  // namespace holdfast::node
