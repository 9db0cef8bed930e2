// node/security/outbound_auth/token_request.h
// Builds OAuth token requests and parses their JSON responses (RFC 6749 sections 4.4, 5 and 6,
// RFC 7523).
//
// Threads: pure functions.
// Errors:  messages name the server and contain no secret, even if the server echoes one.
#pragma once

#include <absl/time/time.h>

#include <string>
#include <string_view>

#include "base/status.h"
#include "node/config/settings.h"

namespace holdfast::node {

// The values of the secrets that OAuthSettings names; empty if unused.
struct TokenSecrets {
  std::string client_secret = {};
  std::string refresh_token = {};
  std::string service_account = {};
};

struct TokenAnswer {
  std::string token;
  absl::Duration lifetime;
  std::string refresh_token;  // Replaces the stored one, unless empty.
};

// The POST body. `user`: whom a service account impersonates. kInvalidArgument: invalid key file.
absl::StatusOr<std::string> MakeTokenForm(const OAuthSettings& oauth, const std::string& user,
                                          const TokenSecrets& secrets, absl::Time now);

// kPermissionDenied: an OAuth error response. kUnavailable: any other response without a token.
absl::StatusOr<TokenAnswer> ReadTokenAnswer(const OAuthSettings& oauth, const TokenSecrets& secrets,
                                            int code, std::string_view body);

// The host part of the token URL.
std::string TokenServerOf(const OAuthSettings& oauth);

}  // namespace holdfast::node
