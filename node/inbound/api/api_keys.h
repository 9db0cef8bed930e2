// node/inbound/api/api_keys.h
// Keys of the HTTP API. A key is "hfk_ID_SECRET". Its record is named ID, and holds the key's hash,
// its scopes and its user (ApiKey in proto/record.proto). A key inherits that user's senders,
// networks, limits and suspension.
// Threads: thread-safe.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "node/inbound/api/request.h"
#include "node/inbound/api/response.h"
#include "node/inbound/api/router.h"
#include "node/replication/control/records.h"
#include "node/security/auth/auth_throttle.h"
#include "proto/record.pb.h"

namespace holdfast::node {

inline constexpr std::string_view kApiKeyKind = "apikey";
inline constexpr size_t kApiKeysPerUserMax = 100;

// "send"; empty for kPublic.
std::string_view ScopeName(ApiScope scope);
bool IsScopeName(std::string_view name);

struct NewApiKey {
  std::string id;
  std::string key;
  std::string sha256;
};
NewApiKey GenerateApiKey();

// Empty if the record is damaged.
record::ApiKey ApiKeyOf(const RecordRow& row);

// Checks the value of an Authorization field. Returns the problem, or sets the user and the key id
// of `request`. Failures count in `throttle` like those of SMTP AUTH, for each network and key id.
std::optional<ApiProblem> AuthenticateApiKey(std::string_view authorization, ApiScope scope,
                                             const RecordSnapshot& records, AuthThrottle& throttle,
                                             ApiRequest* request);

// The user of the key that an Authorization field names, whether or not it is valid; else empty.
std::string UserOfPresentedKey(std::string_view authorization, const RecordSnapshot& records);

}  // namespace holdfast::node
