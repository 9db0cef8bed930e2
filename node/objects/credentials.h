// node/objects/credentials.h
// The stored form of names and passwords, which a login is brought into as well.
// Threads: pure.
#pragma once

#include <string>
#include <string_view>

#include "base/status.h"

namespace holdfast::node {

inline constexpr size_t kPasswordBytesMax = 1024;
inline constexpr size_t kAccountNameBytesMax = 64;

// The canonical form of a user name: lower case and trimmed. Empty: the name is not valid (1 to 128
// characters of a-z 0-9 - _ . + @).
std::string UserName(std::string_view text);
// Trimmed and in lower case. Empty if it is not valid.
std::string AccountName(std::string_view text);

// Normalizes a password as clients do before hashing (SASLprep, RFC 4013), so that different
// encodings of "é" or of a space are equal. kInvalidArgument: it has prohibited characters.
absl::StatusOr<std::string> PreparedPassword(std::string_view password);

}  // namespace holdfast::node
