// node/security/auth/user_keys.h
// A user's stored passwords (UserKeys of proto/record.proto): the current one, and older ones
// during a rotation, so that clients can be changed one by one.
// Threads: pure functions, except that a new salt is random.
#pragma once

#include <absl/time/time.h>

#include <string_view>

#include "base/status.h"
#include "proto/record.pb.h"

namespace holdfast::node {

inline constexpr int kPasswordsMax = 4;

// `keep_old`: how long the present passwords stay valid; zero: they expire at once.
// kInvalidArgument: the password is not valid, and `keys` is unchanged.
absl::Status SetPassword(std::string_view password, absl::Time now, absl::Duration keep_old,
                         record::UserKeys* keys);

// Whether it is the newest password.
bool IsCurrentPassword(std::string_view password, const record::UserKeys& keys);

void DropEndedPasswords(absl::Time now, record::UserKeys* keys);

}  // namespace holdfast::node
