// node/config/trust_settings.h
// The policy settings (settings.h) for permitted senders and credentials at providers.
// Threads: values.
#pragma once

#include <absl/time/time.h>

#include <array>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "node/config/network_address.h"

namespace holdfast::node {

// The SASL mechanisms of SMTP AUTH, in the order in which they are advertised.
inline constexpr std::array<std::string_view, 4> kAuthMechanisms = {
    "SCRAM-SHA-256-PLUS", "SCRAM-SHA-256", "PLAIN", "LOGIN"};

struct RateLimit {
  uint32_t count = 0;
  absl::Duration per;

  bool operator==(const RateLimit&) const = default;
};

// For limits of senders.
inline constexpr absl::Duration kSendPeriodMin = absl::Seconds(1);
inline constexpr absl::Duration kSendPeriodMax = absl::Hours(31 * 24);
inline constexpr uint64_t kSendBytesMin = 1024;
inline constexpr uint32_t kSendConnectionsMax = 100'000;

// The cluster-wide limits of one user or client.
struct SendLimits {
  std::optional<RateLimit> recipients;
  uint64_t message_bytes_max = 0;  // 0, here and below: no limit of its own.
  uint32_t connections_max = 0;

  bool operator==(const SendLimits&) const = default;
};

// The credentials for an OAuth token endpoint.
struct OAuthSettings {
  std::string token_url = {};
  std::string scope = {};  // Empty: the server's default.
  std::string client_id = {};
  // Names of secrets; empty: there is none.
  std::string client_secret = {};
  std::string refresh_token = {};
  std::string service_account = {};

  bool operator==(const OAuthSettings&) const = default;
};

// The login for viewing the dashboard from another machine.
struct PageLoginSettings {
  std::string user;
  std::string password_secret;

  bool operator==(const PageLoginSettings&) const = default;
};

struct LoginSettings {
  // May be an API token, so no text may contain it. Empty: with `user_secret`.
  std::string user;
  std::string password_secret;  // Empty: with `oauth`.
  std::optional<OAuthSettings> oauth = std::nullopt;
  std::string user_secret = {};

  // The name of its main secret, by which texts refer to this login.
  const std::string& secret_name() const {
    if (!oauth) return password_secret;
    if (!oauth->service_account.empty()) return oauth->service_account;
    return oauth->refresh_token.empty() ? oauth->client_secret : oauth->refresh_token;
  }
  // Distinguishes the accounts at one host. Only its checksum may be shown.
  std::string account() const { return user_secret.empty() ? user : "secret " + user_secret; }

  bool operator==(const LoginSettings&) const = default;
};

// A client that is trusted by IP address and restricted to certain sender addresses.
struct ClientSettings {
  std::string name;
  std::vector<Network> networks;
  std::set<std::string> senders;  // "user@example.com" or "@example.com", lower case.
  SendLimits limits;
};

}  // namespace holdfast::node
