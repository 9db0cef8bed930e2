#include "node/backup_mx/forwarding/srs.h"

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <algorithm>
#include <array>
#include <cstdint>

#include "base/text.h"
#include "node/backup_mx/hosted/hosted_tables.h"

namespace holdfast::node {
namespace {

constexpr std::string_view kDayDigits = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
constexpr int64_t kDayBase = kDayDigits.size();
constexpr int64_t kDayCycle = kDayBase * kDayBase;
constexpr size_t kSrsTagBytes = 4;  // "SRS0". A separator follows.
// With `original-envelope = database`, PostSRSd writes this domain, and a key as the local part.
constexpr std::string_view kPostSrsdDatabaseHost = "1";

// '0', '1', or 0 if it is no SRS address.
char SrsLevelOf(std::string_view local_part) {
  const bool matches = local_part.size() > kSrsTagBytes &&
                       smtp::EqualsIgnoreCase(local_part.substr(0, 3), "SRS") &&
                       (local_part[3] == '0' || local_part[3] == '1') &&
                       std::string_view("=+-").contains(local_part[kSrsTagBytes]);
  return matches ? local_part[3] : '\0';
}

// Removes the text up to the next "=", and that. Empty if there is none.
std::string_view TakeSrsField(std::string_view* text) {
  const size_t end = text->find('=');
  if (end == std::string_view::npos) return {};
  const std::string_view field = text->substr(0, end);
  text->remove_prefix(end + 1);
  return field;
}

std::string SrsHash(std::string_view secret, std::string_view fields) {
  const std::string lower = smtp::ToLowerAscii(fields);
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
  unsigned size = 0;
  HMAC(EVP_sha1(), secret.data(), static_cast<int>(secret.size()),
       reinterpret_cast<const unsigned char*>(lower.data()), lower.size(), digest.data(), &size);
  return absl::Base64Escape({reinterpret_cast<const char*>(digest.data()), size});
}

std::string InBase64Url(std::string hash) {
  std::ranges::replace(hash, '+', '-');
  std::ranges::replace(hash, '/', '_');
  return hash;
}

bool HasValidHash(std::string_view hash, std::string_view fields, std::span<const SrsKey> keys) {
  const std::string given = InBase64Url(smtp::ToLowerAscii(hash));
  return std::ranges::any_of(keys, [&](const SrsKey& key) {
    const std::string right = InBase64Url(smtp::ToLowerAscii(SrsHash(key.secret, fields)));
    return given.size() >= key.hash_characters_min && given.size() <= right.size() &&
           CRYPTO_memcmp(given.data(), right.data(), given.size()) == 0;
  });
}

int64_t SrsDayOf(absl::Time time) {
  return std::max<int64_t>((time - absl::UnixEpoch()) / absl::Hours(24), 0) % kDayCycle;
}

bool IsRecentDay(std::string_view digits, absl::Time now, absl::Duration lifetime) {
  int64_t day = 0;
  for (const char digit : digits) {
    const size_t value = kDayDigits.find(absl::ascii_toupper(static_cast<unsigned char>(digit)));
    if (digits.size() != 2 || value == std::string_view::npos) return false;
    day = day * kDayBase + static_cast<int64_t>(value);
  }
  const int64_t age = (SrsDayOf(now) - day + kDayCycle) % kDayCycle;
  // The clock of the node that made it may be ahead.
  return absl::Hours(24) * age <= lifetime || age == kDayCycle - 1;
}

}  // namespace

bool HasSrsPrefix(std::string_view local_part) { return SrsLevelOf(local_part) != '\0'; }

std::string EncodeSrs(const smtp::Path& sender, std::string_view secret, absl::Time accepted,
                      SrsAlphabet alphabet) {
  const std::string user = smtp::UnquoteLocalPart(sender.local_part);
  const auto hash_of = [secret, alphabet](const std::string& fields) {
    const std::string hash = SrsHash(secret, fields).substr(0, kSrsHashCharacters);
    return alphabet == SrsAlphabet::kBase64Url ? InBase64Url(hash) : hash;
  };
  const auto second_hop = [&hash_of](std::string_view host, std::string_view rest) {
    return format("SRS1={}={}={}", hash_of(format("{}{}", host, rest)), host, rest);
  };
  if (SrsLevelOf(user) == '0') return second_hop(sender.domain_key, user.substr(kSrsTagBytes));
  if (SrsLevelOf(user) == '1') {
    std::string_view rest = std::string_view(user).substr(kSrsTagBytes + 1);
    TakeSrsField(&rest);
    const std::string_view host = TakeSrsField(&rest);
    // Anything else only looks like SRS1, and is rewritten as any other address.
    if (smtp::DomainKey(host) && HasSrsPrefix(format("SRS0{}", rest)))
      return second_hop(host, rest);
  }
  const int64_t number = SrsDayOf(accepted);
  const std::string day = {kDayDigits[static_cast<size_t>(number / kDayBase)],
                           kDayDigits[static_cast<size_t>(number % kDayBase)]};
  return format("SRS0={}={}={}={}", hash_of(day + sender.domain_key + user), day, sender.domain_key,
                user);
}

std::optional<smtp::Path> DecodeSrs(std::string_view local_part, std::span<const SrsKey> keys,
                                    absl::Time now, absl::Duration lifetime) {
  const char level = SrsLevelOf(local_part);
  if (level == '\0') return std::nullopt;
  std::string_view rest = local_part.substr(kSrsTagBytes + 1);
  const std::string_view hash = TakeSrsField(&rest);
  const std::string_view day = level == '0' ? TakeSrsField(&rest) : "";
  const std::string_view host = TakeSrsField(&rest);
  const std::string user = format("{}{}", level == '0' ? "" : "SRS0", rest);
  const bool is_valid =
      level == '0' ? !day.empty() && IsRecentDay(day, now, lifetime) : HasSrsPrefix(user);
  if (!is_valid || host == kPostSrsdDatabaseHost ||
      !HasValidHash(hash, format("{}{}{}", day, host, rest), keys))
    return std::nullopt;
  smtp::PathRules rules;
  rules.allow_utf8 = true;
  const std::string written = user.empty() ? R"("")" : LocalPartOfKey(user);
  return smtp::ParseMailbox(format("{}@{}", written, host), rules).path;
}

}  // namespace holdfast::node
