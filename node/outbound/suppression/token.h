// node/outbound/suppression/token.h
// A token identifies one recipient of one message in a return path, an unsubscribe link, a
// tracking URL or a feedback field. It is authenticated, so feedback needs neither the queue nor
// the history.
//
//   bytes  10  queue id
//          12  address hash
//           8  origin id: refers to owner, stream and mailing (suppression_table.h)
//           1  days between the message's acceptance and the attempt; 0 except in return paths
//           1  key version
//           8  HMAC-SHA256 of the purpose and all other fields, truncated
//           n  the recipient's address, encrypted; not in return paths. In a link, a line feed
//              and the sender's domain or the link's target may follow it
//
// The text is lower-case base32 without padding, and is read in any case. A return path's token has
// exactly 64 characters, the limit of a local part (RFC 5321 4.5.3.1.1).
//
// Threads: any; pure.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "queue/state/queue_types.h"

namespace holdfast::node {

inline constexpr size_t kAddressHashBytes = 12;
inline constexpr size_t kOriginIdBytes = 8;
inline constexpr size_t kReturnPathTokenSize = 64;
// Bounces are accepted for at least this long after the attempt. Other tokens never expire.
inline constexpr absl::Duration kReturnPathLifetime = absl::Hours(30 * 24);

// The address with ASCII letters in lower case, without quotes, and with its domain in A-labels.
std::string CanonicalAddress(std::string_view address);
// The part of that after the last "@"; empty if there is none.
std::string CanonicalDomainOf(std::string_view address);
// The first kAddressHashBytes of the SHA-256 of CanonicalAddress().
std::string AddressHash(std::string_view address);

// A token is valid only for the purpose that it was made for.
enum class TokenPurpose : char {
  kReturnPath = 'r',
  kUnsubscribe = 'u',
  kFeedback = 'f',
  kOpen = 'o',
  kClick = 'c',
};

// Whose mail a token was in.
struct MailOrigin {
  std::string owner;    // The user; empty for a trusted client or the operator.
  std::string stream;   // Never empty.
  std::string mailing;  // Empty: none.
  bool bulk = false;

  // kOriginIdBytes of a hash of the fields.
  std::string Id() const;
  bool operator==(const MailOrigin&) const = default;
};

struct Token {
  queue::QueueId queue_id;
  std::string address_hash;
  std::string origin_id;
  uint8_t days_queued = 0;
  // Empty when read from a return path. An address from a report can be checked with IsFor().
  std::string address = {};
  // The domain that the unsubscribe page names. Only in links, and only if there is room.
  std::string sender = {};
  // Only for kClick: where the link leads, as smtp::LinkTarget() returns it.
  std::string target = {};

  bool IsFor(std::string_view candidate) const { return AddressHash(candidate) == address_hash; }
  // For return paths: whether kReturnPathLifetime has passed.
  bool IsExpired(absl::Time now) const;
};

// The token of a recipient, with `days_queued` 0.
Token TokenFor(const queue::QueueId& queue_id, const MailOrigin& origin, std::string_view address);

struct TokenKey {
  absl::Time created;
  uint8_t version = 0;  // Selects the keys to try; need not be unique.
  std::string secret;
};

std::string EncodeToken(const Token& token, TokenPurpose purpose, const TokenKey& key);
// nullopt: the text is no token for that purpose under any of the keys.
std::optional<Token> DecodeToken(std::string_view text, TokenPurpose purpose,
                                 std::span<const TokenKey> keys);

}  // namespace holdfast::node
