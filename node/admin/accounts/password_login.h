// node/admin/accounts/password_login.h
// PasswordLogin checks and sets the passwords and TOTP codes of accounts, behind AuthThrottle.
// A wrong name, password or code gets the same answer after the same work. A code works once on
// this node and, while there is a quorum, once in the cluster.
//
// Threads:  thread-safe. Passwords are hashed one at a time, so call it only where it may wait.
// Lifetime: everything in Parts outlives it.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "base/clock.h"
#include "base/mutex.h"
#include "base/status.h"
#include "node/admin/accounts/account.h"
#include "node/security/auth/auth_throttle.h"
#include "proto/accounts.pb.h"

namespace holdfast::node {

class PasswordLogin {
 public:
  struct Parts {
    RecordStore& records;
    AuthThrottle& throttle;
    const Clock& clock;
    // Of PBKDF2-HMAC-SHA-256, as OWASP recommends for passwords that people choose.
    uint32_t iterations = 600'000;
  };
  explicit PasswordLogin(const Parts& parts) : parts_(parts) {}

  // `from` names the client. kPermissionDenied: wrong credentials. kResourceExhausted: throttled.
  absl::StatusOr<Account> Check(const admin::SessionLoginRequest& request, AuthThrottle::Try from);

  // kPermissionDenied: the invitation is unknown, used or expired.
  absl::StatusOr<Account> Invited(const std::string& token) const;
  // Stores the new credentials. kInvalidArgument leaves the invitation valid.
  absl::StatusOr<Account> Accept(const admin::InvitationAcceptRequest& request, bool requires_totp,
                                 absl::Time deadline);

 private:
  bool PasswordFits(const Account& account, const std::string& password)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Uses the code up on this node. Returns its step, or nullopt if it is wrong or was used.
  std::optional<int64_t> TakeCode(const Account& account, const std::string& code)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // False if another node has used the code. Without a quorum, that is not known.
  bool ReplicateCode(const Account& account, int64_t step);

  const Parts parts_;
  Mutex mutex_;
  // The last step of each TOTP secret that was used lately, by UsedCode.secret_id.
  std::map<std::string, int64_t> used_steps_ ABSL_GUARDED_BY(mutex_);
};

// Logs `login_failed`. `user` is empty if it is unknown, since it may be a mistyped password.
void LogConsoleRefusal(const AuthThrottle::Try& from, std::string_view user, std::string_view why);

}  // namespace holdfast::node
