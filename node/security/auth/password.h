// node/security/auth/password.h
// The stored form of a password: SCRAM-SHA-256 keys (RFC 5802 section 3, RFC 7677). They verify a
// password for every mechanism, but are not sufficient to authenticate.
// Threads: pure functions, except RandomBytes().
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/status.h"
#include "node/objects/credentials.h"

namespace holdfast::node {

// The minimum of RFC 7677 section 4. Generated passwords are too long to guess at any speed, and
// each login costs the node this much work too: about a millisecond.
inline constexpr uint32_t kScramIterations = 4096;

struct ScramKeys {
  std::string stored_key;
  std::string server_key;

  bool operator==(const ScramKeys&) const = default;
};

// `password` is a result of PreparedPassword().
ScramKeys KeysOf(const std::string& password, std::string_view salt, uint32_t iterations);

// Compares in constant time.
bool SameBytes(std::string_view a, std::string_view b);

std::string HmacSha256(std::string_view key, std::string_view text);

// Whether a client's proof matches `stored_key` (RFC 5802 section 3). `messages`: the AuthMessage.
bool ProofFits(std::string_view proof, std::string_view messages, std::string_view stored_key);

std::string RandomBytes(size_t count);

}  // namespace holdfast::node
