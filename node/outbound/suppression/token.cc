#include "node/outbound/suppression/token.h"

#include <openssl/crypto.h>
#include <openssl/sha.h>

#include <algorithm>
#include <array>

#include "base/check.h"
#include "base/text.h"
#include "node/security/auth/password.h"
#include "smtp/compose/tracking.h"
#include "smtp/protocol/address.h"

namespace holdfast::node {
namespace {

// Crockford's alphabet, as in queue ids.
constexpr std::string_view kTokenAlphabet = "0123456789abcdefghjkmnpqrstvwxyz";
constexpr size_t kQueueIdBytes = 10;
constexpr size_t kMacBytes = 8;
constexpr size_t kOriginAt = kQueueIdBytes + kAddressHashBytes;
constexpr size_t kDaysAt = kOriginAt + kOriginIdBytes;
constexpr size_t kVersionAt = kDaysAt + 1;
constexpr size_t kMacAt = kVersionAt + 1;
constexpr size_t kFixedBytes = kMacAt + kMacBytes;
static_assert(kFixedBytes * 8 == kReturnPathTokenSize * 5);
// A longer address is left out, so that the token fits into a line of a header field.
constexpr size_t kTokenAddressBytesMax = 254;

std::string Sha256Prefix(std::string_view text, size_t bytes) {
  std::array<unsigned char, SHA256_DIGEST_LENGTH> digest;
  SHA256(reinterpret_cast<const unsigned char*>(text.data()), text.size(), digest.data());
  return {reinterpret_cast<const char*>(digest.data()), bytes};
}

std::string ToBase32(std::string_view bytes) {
  std::string text;
  uint32_t buffer = 0;
  int bits = 0;
  for (const char byte : bytes) {
    buffer = (buffer << 8 | static_cast<uint8_t>(byte)) & 0xffff;
    for (bits += 8; bits >= 5; bits -= 5) text += kTokenAlphabet[buffer >> (bits - 5) & 31];
  }
  if (bits > 0) text += kTokenAlphabet[buffer << (5 - bits) & 31];
  return text;
}

// Accepts only what ToBase32() writes, in any case.
std::optional<std::string> FromBase32(std::string_view text) {
  std::string bytes;
  uint32_t buffer = 0;
  int bits = 0;
  for (const char letter : smtp::ToLowerAscii(text)) {
    const size_t value = kTokenAlphabet.find(letter);
    if (value == std::string_view::npos) return std::nullopt;
    buffer = (buffer << 5 | static_cast<uint32_t>(value)) & 0xffff;
    bits += 5;
    if (bits < 8) continue;
    bits -= 8;
    bytes += static_cast<char>(buffer >> bits & 0xff);
  }
  if (bits >= 5 || (buffer & ((1U << bits) - 1)) != 0) return std::nullopt;
  return bytes;
}

// Encrypts and decrypts. `fixed` determines the address, so no key stream is used for two texts.
std::string XorKeyStream(std::string_view text, std::string_view fixed, const TokenKey& key) {
  std::string result(text);
  std::string block;
  for (size_t i = 0; i < result.size(); ++i) {
    const size_t offset = i % SHA256_DIGEST_LENGTH;
    if (offset == 0) block = HmacSha256(key.secret, format("stream {} {}", i, fixed));
    result[i] = static_cast<char>(result[i] ^ block[offset]);
  }
  return result;
}

std::string MacOf(TokenPurpose purpose, std::string_view head, std::string_view address,
                  const TokenKey& key) {
  return HmacSha256(key.secret, format("mac {}{}{}", static_cast<char>(purpose), head, address))
      .substr(0, kMacBytes);
}

}  // namespace

std::string CanonicalAddress(std::string_view address) {
  const auto is_special = [](char one) { return one == '"' || static_cast<uint8_t>(one) > 127; };
  if (std::none_of(address.begin(), address.end(), is_special)) return smtp::ToLowerAscii(address);
  smtp::PathRules rules;
  rules.allow_utf8 = true;
  const std::optional<smtp::Path> path = smtp::ParseMailbox(address, rules).path;
  if (!path) return smtp::ToLowerAscii(address);
  return smtp::ToLowerAscii(
      format("{}@{}", smtp::UnquoteLocalPart(path->local_part), path->domain_key));
}

std::string CanonicalDomainOf(std::string_view address) {
  const std::string canonical = CanonicalAddress(address);
  const size_t at = canonical.rfind('@');
  return at == std::string::npos ? "" : canonical.substr(at + 1);
}

std::string AddressHash(std::string_view address) {
  return Sha256Prefix(CanonicalAddress(address), kAddressHashBytes);
}

std::string MailOrigin::Id() const {
  return Sha256Prefix(format("{}:{}{}:{}{}:{}{}", owner.size(), owner, stream.size(), stream,
                             mailing.size(), mailing, bulk),
                      kOriginIdBytes);
}

bool Token::IsExpired(absl::Time now) const {
  // The attempt was made at some time during that day.
  return now > queue_id.time() + absl::Hours(24) * (days_queued + 1) + kReturnPathLifetime;
}

Token TokenFor(const queue::QueueId& queue_id, const MailOrigin& origin, std::string_view address) {
  return {queue_id, AddressHash(address), origin.Id(), 0, std::string(address)};
}

std::string EncodeToken(const Token& token, TokenPurpose purpose, const TokenKey& key) {
  std::string bytes = FromBase32(token.queue_id.text()).value_or("");
  bytes.append(token.address_hash).append(token.origin_id);
  bytes += static_cast<char>(token.days_queued);
  bytes += static_cast<char>(key.version);
  HOLDFAST_CHECK(bytes.size() == kMacAt) << "a token's field has the wrong size";
  // No valid address has a line feed, which DecodeToken() takes for the end of the address.
  const bool with_address = purpose != TokenPurpose::kReturnPath &&
                            token.address.size() <= kTokenAddressBytesMax &&
                            !token.address.contains('\n');
  std::string address = with_address ? token.address : "";
  if (purpose == TokenPurpose::kUnsubscribe && !token.sender.empty() &&
      address.size() + token.sender.size() < kTokenAddressBytesMax) {
    address.append("\n").append(token.sender);
  }
  if (purpose == TokenPurpose::kClick) address.append("\n").append(token.target);
  bytes += MacOf(purpose, bytes, address, key);
  bytes += XorKeyStream(address, bytes, key);
  return ToBase32(bytes);
}

std::optional<Token> DecodeToken(std::string_view text, TokenPurpose purpose,
                                 std::span<const TokenKey> keys) {
  const bool has_target = purpose == TokenPurpose::kClick;
  const size_t bytes_max =
      kFixedBytes + kTokenAddressBytesMax + (has_target ? 1 + smtp::kTrackedTargetBytesMax : 0);
  if (text.size() > bytes_max * 8 / 5 + 1) return std::nullopt;
  const std::optional<std::string> decoded = FromBase32(text);
  if (!decoded || decoded->size() < kFixedBytes) return std::nullopt;
  const std::string_view bytes = *decoded;
  for (const TokenKey& key : keys) {
    if (key.version != static_cast<uint8_t>(bytes[kVersionAt])) continue;
    const std::string address =
        XorKeyStream(bytes.substr(kFixedBytes), bytes.substr(0, kFixedBytes), key);
    const std::string mac = MacOf(purpose, bytes.substr(0, kMacAt), address, key);
    if (CRYPTO_memcmp(mac.data(), bytes.data() + kMacAt, kMacBytes) != 0) continue;
    const auto queue_id = queue::QueueId::ParseTyped(text.substr(0, queue::QueueId::kSize));
    if (!queue_id) return std::nullopt;
    const size_t end = address.find('\n');
    Token token{*queue_id, std::string(bytes.substr(kQueueIdBytes, kAddressHashBytes)),
                std::string(bytes.substr(kOriginAt, kOriginIdBytes)),
                static_cast<uint8_t>(bytes[kDaysAt]), address.substr(0, end)};
    if (end != std::string::npos)
      (has_target ? token.target : token.sender) = address.substr(end + 1);
    return token;
  }
  return std::nullopt;
}

}  // namespace holdfast::node
