#include "node/inbound/api/api_keys.h"

#include <openssl/sha.h>

#include <algorithm>

#include "base/ascii.h"
#include "base/log.h"
#include "base/text.h"
#include "node/security/auth/password.h"
#include "node/security/auth/users.h"
#include "smtp/protocol/address.h"

namespace holdfast::node {
namespace {

constexpr std::string_view kApiKeyPrefix = "hfk_";
constexpr size_t kApiKeyIdLetters = 12;
constexpr size_t kApiKeySecretLetters = 32;

// Five random bits for each letter.
std::string RandomKeyLetters(size_t count) {
  static constexpr std::string_view kLetters = "abcdefghijkmnpqrstuvwxyz23456789";
  std::string letters = RandomBytes(count);
  for (char& c : letters) c = kLetters[static_cast<unsigned char>(c) % kLetters.size()];
  return letters;
}

std::string ApiKeyHash(std::string_view key) {
  unsigned char digest[SHA256_DIGEST_LENGTH];
  SHA256(reinterpret_cast<const unsigned char*>(key.data()), key.size(), digest);
  return {reinterpret_cast<const char*>(digest), sizeof(digest)};
}

// Empty if the field has neither a bearer token nor a password.
std::string PresentedKey(std::string_view authorization) {
  const std::string_view scheme = authorization.substr(0, authorization.find(' '));
  const std::string_view credentials = Trimmed(authorization.substr(scheme.size()));
  if (smtp::EqualsIgnoreCase(scheme, "Bearer")) return std::string(credentials);
  std::string pair;
  if (!smtp::EqualsIgnoreCase(scheme, "Basic") ||
      !absl::Base64Unescape(ToAbsl(credentials), &pair)) {
    return "";
  }
  return pair.substr(pair.find(':') + 1);
}

// Empty if `key` does not have the form of a key.
std::string_view IdOfKey(std::string_view key) {
  if (!key.starts_with(kApiKeyPrefix)) return "";
  const std::string_view id = key.substr(kApiKeyPrefix.size(), kApiKeyIdLetters);
  return std::all_of(id.begin(), id.end(), absl::ascii_isalnum) ? id : "";
}

bool IsUserNetwork(const record::User& user, const smtp::IpAddress& address) {
  return user.networks().empty() ||
         std::any_of(user.networks().begin(), user.networks().end(), [&](const std::string& text) {
           const std::optional<Network> network = Network::Parse(text);
           return network && Covers(*network, address);
         });
}

// The reasons are those of SMTP AUTH, which log filters match.
void LogFailedKey(const AuthThrottle::Try& attempt, std::string_view user, std::string_view why) {
  Log(LogLevel::kWarn, "login_failed",
      {{attempt.unnamed ? "proxy" : "client", attempt.client.ToString()},
       {"user", user},
       {"mechanism", "API-KEY"},
       {"reason", why}});
}

}  // namespace

std::string_view ScopeName(ApiScope scope) {
  switch (scope) {
    case ApiScope::kSend:
      return "send";
    case ApiScope::kEvents:
      return "events";
    case ApiScope::kSuppressions:
      return "suppressions";
    default:
      return "";
  }
}

bool IsScopeName(std::string_view name) {
  return name == ScopeName(ApiScope::kSend) || name == ScopeName(ApiScope::kEvents) ||
         name == ScopeName(ApiScope::kSuppressions);
}

NewApiKey GenerateApiKey() {
  NewApiKey made;
  made.id = RandomKeyLetters(kApiKeyIdLetters);
  made.key = format("{}{}_{}", kApiKeyPrefix, made.id, RandomKeyLetters(kApiKeySecretLetters));
  made.sha256 = ApiKeyHash(made.key);
  return made;
}

record::ApiKey ApiKeyOf(const RecordRow& row) {
  record::Value value;
  record::ApiKey key;
  if (!value.ParseFromString(row.value) || !key.ParseFromString(value.open())) key.Clear();
  return key;
}

std::optional<ApiProblem> AuthenticateApiKey(std::string_view authorization, ApiScope scope,
                                             const RecordSnapshot& records, AuthThrottle& throttle,
                                             ApiRequest* request) {
  const std::string key = PresentedKey(authorization);
  if (key.empty()) {
    return ApiProblem{401, "unauthorized",
                      "An API key is required; send it as `Authorization: Bearer KEY`."};
  }
  const std::string_view id = IdOfKey(key);
  const RecordRow* const row = records.Find(kApiKeyKind, id);
  const record::ApiKey stored = row == nullptr ? record::ApiKey() : ApiKeyOf(*row);
  // The version lifts the block when a new key reaches a node that has refused it before.
  const AuthThrottle::Try attempt{request->client.address, request->client.unnamed,
                                  format("{}key-{}", kNobodysMark, id),
                                  row == nullptr ? 0 : row->version};
  const absl::Duration wait = throttle.WaitOf(attempt, request->received);
  if (wait > absl::ZeroDuration()) {
    return ApiProblem{429,
                      "too_many_failures",
                      "Too many requests from your address had a wrong API key.",
                      {},
                      wait};
  }
  const std::optional<record::User> user = FindUser(records, stored.user());
  const bool is_valid = SameBytes(stored.sha256(), ApiKeyHash(key)) && user &&
                        user->added_us() == stored.user_added_us();
  // Only the log gives the reason: a thief must not learn that the key is valid.
  if (!is_valid || !IsUserNetwork(*user, attempt.client)) {
    throttle.OnFailure(attempt, request->received);
    LogFailedKey(attempt, stored.user(),
                 is_valid ? "not from this network" : "wrong user or password");
    return ApiProblem{401, "unauthorized",
                      "The API key is wrong, was removed, or may not be used from your address."};
  }
  throttle.OnSuccess(attempt, request->received);
  if (user->stopped()) {
    return ApiProblem{403, "user_suspended",
                      format("User {} is paused; contact your postmaster.", stored.user())};
  }
  const auto& scopes = stored.scopes();
  if (std::find(scopes.begin(), scopes.end(), ScopeName(scope)) == scopes.end()) {
    return ApiProblem{403, "scope_missing",
                      format("This request needs an API key with the scope `{}`; see `holdfast "
                             "user key add --help`.",
                             ScopeName(scope))};
  }
  request->client.auth_user = stored.user();
  request->key_id = id;
  request->user_added = UserAddedAt(records, stored.user());
  request->user_id_scope = UserIdScope(records, stored.user());
  return std::nullopt;
}

std::string UserOfPresentedKey(std::string_view authorization, const RecordSnapshot& records) {
  const RecordRow* const row = records.Find(kApiKeyKind, IdOfKey(PresentedKey(authorization)));
  return row == nullptr ? "" : ApiKeyOf(*row).user();
}

}  // namespace holdfast::node
