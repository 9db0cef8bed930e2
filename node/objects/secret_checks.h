// node/objects/secret_checks.h
// The rules for secrets, and those that several kinds of objects share.
// Threads: pure. Errors: kInvalidArgument, which never contains a secret.
#pragma once

#include <absl/time/time.h>

#include <string>
#include <string_view>

#include "base/status.h"

namespace holdfast::node {

inline constexpr size_t kSecretBytesMax = 64 << 10;

// The name of a secret or webhook.
absl::Status CheckObjectName(std::string_view noun, std::string_view name);
absl::Status CheckSecretValue(const std::string& value);
absl::Status CheckSecretExpiry(absl::Time expires, absl::Time now);
// The certificates that verify a webhook's receiver or an ACME directory.
absl::Status CheckAuthorityPem(const std::string& pem);

}  // namespace holdfast::node
