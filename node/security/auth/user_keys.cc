#include "node/security/auth/user_keys.h"

#include <algorithm>
#include <string>

#include "node/security/auth/password.h"

namespace holdfast::node {
namespace {

constexpr size_t kUserSaltBytes = 16;

}  // namespace

void DropEndedPasswords(absl::Time now, record::UserKeys* keys) {
  auto& passwords = *keys->mutable_passwords();
  passwords.erase(std::remove_if(passwords.begin(), passwords.end(),
                                 [now_us = absl::ToUnixMicros(now)](const auto& one) {
                                   return one.ends_us() != 0 && one.ends_us() <= now_us;
                                 }),
                  passwords.end());
}

bool IsCurrentPassword(std::string_view password, const record::UserKeys& keys) {
  const absl::StatusOr<std::string> prepared = PreparedPassword(password);
  return prepared.ok() && !keys.passwords().empty() &&
         SameBytes(KeysOf(*prepared, keys.salt(), keys.iterations()).stored_key,
                   keys.passwords(0).stored_key());
}

absl::Status SetPassword(std::string_view password, absl::Time now, absl::Duration keep_old,
                         record::UserKeys* keys) {
  HOLDFAST_ASSIGN_OR_RETURN(const std::string prepared, PreparedPassword(password));
  if (keep_old <= absl::ZeroDuration()) keys->clear_passwords();
  DropEndedPasswords(now, keys);
  if (keys->passwords().empty()) {
    keys->set_salt(RandomBytes(kUserSaltBytes));
    keys->set_iterations(kScramIterations);
  }
  const ScramKeys made = KeysOf(prepared, keys->salt(), keys->iterations());
  record::UserKeys next = *keys;
  next.clear_passwords();
  record::PasswordKeys& newest = *next.add_passwords();
  newest.set_stored_key(made.stored_key);
  newest.set_server_key(made.server_key);
  newest.set_set_us(absl::ToUnixMicros(now));
  const int64_t ends_us = absl::ToUnixMicros(now + keep_old);
  for (const record::PasswordKeys& old : keys->passwords()) {
    if (next.passwords_size() == kPasswordsMax) break;
    if (old.stored_key() == made.stored_key) continue;
    record::PasswordKeys& kept = *next.add_passwords();
    kept = old;
    if (old.ends_us() == 0 || old.ends_us() > ends_us) kept.set_ends_us(ends_us);
  }
  *keys = std::move(next);
  return absl::OkStatus();
}

}  // namespace holdfast::node
