// node/backup_mx/forwarding/srs.h
// The Sender Rewriting Scheme, in the format of PostSRSd. These are the local parts:
//
//   sender                     forwarded as                    a bounce to that goes to
//   joe@a.example              SRS0=hash=day=a.example=joe     joe@a.example
//   SRS0=rest@b.example        SRS1=hash=b.example==rest       SRS0=rest@b.example
//   SRS1=h=b.example==rest@c   SRS1=hash=b.example==rest       SRS0=rest@b.example
//
// The hash is an HMAC-SHA1 over the other fields in lower case, in base64 or base64url. The day is
// two base32 digits, so it repeats after 1,024 days. SRS1 has no day: the first forwarder checks
// its own.
//
// Threads: pure functions.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "smtp/protocol/address.h"

namespace holdfast::node {

inline constexpr size_t kSrsHashCharacters = 8;
inline constexpr size_t kPostSrsdHashCharacters = 4;

struct SrsKey {
  std::string secret;
  size_t hash_characters_min = kSrsHashCharacters;
};

// Some hosts refuse a sender with the "/" of base64. 0.7.0 reads no other alphabet.
enum class SrsAlphabet { kBase64, kBase64Url };

// Whether an unquoted local part begins as an SRS address does.
bool HasSrsPrefix(std::string_view local_part);

// The unquoted local part that replaces `sender`, which is not the null path.
std::string EncodeSrs(const smtp::Path& sender, std::string_view secret, absl::Time accepted,
                      SrsAlphabet alphabet);

// The sender that an unquoted local part stands for. Letter case and the alphabet do not matter to
// the hash. nullopt: no key has made it, it is older than `lifetime` or dated more than a day
// ahead, or it refers to PostSRSd's database.
std::optional<smtp::Path> DecodeSrs(std::string_view local_part, std::span<const SrsKey> keys,
                                    absl::Time now, absl::Duration lifetime);

}  // namespace holdfast::node
