// node/admin/accounts/totp.h
// Time-based one-time passwords (RFC 6238), with the parameters that all authenticator apps
// support: HMAC-SHA-1, six digits and steps of 30 seconds.
// Threads: pure.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace holdfast::node {

inline constexpr size_t kTotpSecretBytes = 20;

std::string TotpCode(std::string_view secret, absl::Time at);
// The step to which `code` belongs, if that is at most one step from `now`. Blanks are ignored.
std::optional<int64_t> MatchTotp(std::string_view secret, std::string code, absl::Time now);

// A secret of kTotpSecretBytes in base32 (RFC 4648), and back.
std::string TotpSecretText(std::string_view secret);
std::optional<std::string> ParseTotpSecret(std::string_view text);

}  // namespace holdfast::node
