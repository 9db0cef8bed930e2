#include "node/admin/accounts/account.h"

#include <absl/strings/escaping.h>

#include "base/text.h"
#include "node/common/error_detail.h"
#include "node/replication/control/control_state.h"
#include "node/security/auth/password.h"
#include "smtp/protocol/reply.h"

namespace holdfast::node {
namespace {

constexpr size_t kAccountRandomBytes = 20;
constexpr std::string_view kAccountTokenPrefix = "hfa_";

}  // namespace

void Account::EndSessions() { keys.set_session_value(RandomBytes(kAccountRandomBytes)); }

std::string Account::Invite(absl::Time expires) {
  std::string token = NewAccountToken(name);
  open.set_invitation_hash(AccountTokenHash(token));
  open.set_invitation_expires_us(absl::ToUnixMicros(expires));
  return token;
}

Account AccountOf(const RecordRow& row) {
  Account account{row.name, row.version, {}, {}};
  // A damaged account has no role.
  if (!account.open.ParseFromString(RecordStore::OpenPart(row))) account.open.Clear();
  return account;
}

absl::StatusOr<Account> FindAccount(const RecordSnapshot& records, std::string_view name) {
  const RecordRow* const row = records.Find(kAccountKind, AccountName(name));
  if (row != nullptr) return AccountOf(*row);
  return WithRemedy(MakeStatus(absl::StatusCode::kNotFound, "no account `{}`",
                               smtp::Printable(name, kAccountNameBytesMax)),
                    {"admin list"});
}

absl::StatusOr<Account> UnsealAccount(const RecordStore& records, std::string_view name) {
  const std::shared_ptr<const RecordSnapshot> current = records.Current();
  HOLDFAST_ASSIGN_OR_RETURN(Account account, FindAccount(*current, name));
  HOLDFAST_ASSIGN_OR_RETURN(const std::string keys,
                            records.Secret(*current->Find(kAccountKind, account.name)));
  if (account.keys.ParseFromString(keys)) return account;
  return WithRemedy(
      MakeStatus(absl::StatusCode::kDataLoss, "account `{0}` is damaged", account.name),
      {"admin reset", {account.name}}, "; run {}");
}

absl::Status SaveAccount(RecordStore& records, const Account& account, const ChangeNote& note,
                         absl::Time deadline) {
  RecordEdit edit{std::string(kAccountKind),
                  account.name,
                  account.version,
                  /*remove=*/false,
                  account.open.SerializeAsString(),
                  account.keys.SerializeAsString()};
  edit.peers_checked = true;  // When the account was added.
  return records.Change({edit}, note, deadline);
}

ChangeNote UpkeepNote(const Account& account) {
  return {format("{}{}", kWebActorPrefix, account.name), std::string(kUpkeepVerb), "", ""};
}

std::string NewAccountToken(std::string_view name) {
  return format("{}{}", kAccountTokenPrefix,
                absl::WebSafeBase64Escape(RandomBytes(kAccountRandomBytes).append(name)));
}

std::string AccountNameOfToken(std::string_view token) {
  std::string bytes;
  if (!token.starts_with(kAccountTokenPrefix) ||
      !absl::WebSafeBase64Unescape(ToAbsl(token.substr(kAccountTokenPrefix.size())), &bytes)) {
    return "";
  }
  return AccountName(bytes.erase(0, kAccountRandomBytes));
}

std::string AccountTokenHash(std::string_view token) { return HmacSha256("account", token); }

}  // namespace holdfast::node
