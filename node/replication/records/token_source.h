// node/replication/records/token_source.h
// The interfaces through which provider authentication obtains secrets and OAuth tokens.
// Threads: a TokenSource is thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "base/status.h"
#include "node/config/settings.h"

namespace holdfast::node {

struct LoginSecret {
  std::string value;
  uint64_t version = 0;   // Changes with each new value; never 0.
  std::string user = {};  // With the password of a login that has a `user_secret`: its value.
};

// The value of a secret by its name. Errors say what to do.
using ReadSecret = std::function<absl::StatusOr<LoginSecret>(const std::string& name)>;

// Tokens for logins with `oauth`; their versions count from 1.
class TokenSource {
 public:
  using Done = std::function<void(absl::StatusOr<LoginSecret>)>;
  struct Want {
    uint64_t refused = 0;    // The token rejected for this login; 0 if none.
    bool by_person = false;  // An operator's test, which always fetches.
  };

  virtual ~TokenSource() = default;
  // `done` runs once, on any thread, possibly at once. kCancelled: the node is stopping. Other
  // errors quote the token server's message, if any.
  virtual void Ask(const LoginSettings& login, const Want& want, Done done) = 0;
  // Whether a new token is worth trying after this one was rejected.
  virtual bool IsOld(const LoginSettings& login, uint64_t version) = 0;
  // Whether anything has changed since the login failed with this token, or without one (0).
  virtual bool HasUpdates(const LoginSettings& login, uint64_t version) = 0;
};

}  // namespace holdfast::node
