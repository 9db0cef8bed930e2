// node/admin/accounts/account.h
// An administrator's account (proto/account_records.proto), and the tokens that belong to it.
// Threads: thread-safe; SaveAccount() waits for the commit.
// Errors:  as for RecordStore.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <string>
#include <string_view>

#include "base/status.h"
#include "node/objects/credentials.h"
#include "node/replication/records/record_store.h"
#include "proto/access.pb.h"
#include "proto/account_records.pb.h"

namespace holdfast::node {

inline constexpr std::string_view kUsedCodeKind = "account-code";
// Precedes a name in the audit log and in AuthThrottle.
inline constexpr std::string_view kWebActorPrefix = "web:";
// In AuthThrottle: wrong codes after the right password, from any address.
inline constexpr std::string_view kCodeThrottlePrefix = "totp:";

struct Account {
  std::string name;
  uint64_t version = 0;  // Of its record; 0 if it is not stored.
  record::Account open;
  record::AccountKeys keys;

  admin::AccessRole role() const { return static_cast<admin::AccessRole>(open.role()); }
  void EndSessions();
  // Replaces the unused invitation, if any. Returns the token.
  std::string Invite(absl::Time expires);
};

// Without its keys.
Account AccountOf(const RecordRow& row);
// The same by name. kNotFound: there is no such account.
absl::StatusOr<Account> FindAccount(const RecordSnapshot& records, std::string_view name);
// With its keys.
absl::StatusOr<Account> UnsealAccount(const RecordStore& records, std::string_view name);
// `account` has its keys.
absl::Status SaveAccount(RecordStore& records, const Account& account, const ChangeNote& note,
                         absl::Time deadline);
// For a change that the audit log leaves out.
ChangeNote UpkeepNote(const Account& account);

// A token has 160 random bits and the name of its account. It is safe in URLs and headers.
std::string NewAccountToken(std::string_view name);
// Empty if the token is malformed.
std::string AccountNameOfToken(std::string_view token);
std::string AccountTokenHash(std::string_view token);

}  // namespace holdfast::node
