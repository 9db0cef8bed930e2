#include "node/admin/accounts/password_login.h"

#include <absl/strings/escaping.h>

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "base/text.h"
#include "node/admin/accounts/totp.h"
#include "node/common/error_detail.h"
#include "node/security/auth/password.h"

namespace holdfast::node {
namespace {

constexpr int kPasswordCharactersMin = 12;
constexpr size_t kAccountSaltBytes = 16;
constexpr absl::Duration kCodeReplicationTimeout = absl::Seconds(1);

std::string TotpSecretId(const Account& account) {
  return HmacSha256(account.keys.totp_secret(), account.name);
}

int64_t ReplicatedStep(const RecordSnapshot& records, const Account& account) {
  const RecordRow* const row = records.Find(kUsedCodeKind, account.name);
  record::UsedCode used;
  if (row == nullptr || !used.ParseFromString(RecordStore::OpenPart(*row))) return 0;
  return used.secret_id() == TotpSecretId(account) ? used.step() : 0;
}

// So short a hash does not identify a password that was typed as the name.
std::string UnknownNameKey(const std::string& name) {
  return kNobodysMark + absl::BytesToHexString(AccountTokenHash(AccountName(name)).substr(0, 2));
}

absl::Status RefuseCredentials(const AuthThrottle::Try& from, const Account& account) {
  LogConsoleRefusal(from, account.name, "wrong user or password");
  return absl::PermissionDeniedError("the name, password or code is wrong");
}

absl::StatusOr<std::string> NewPasswordOf(const std::string& text) {
  HOLDFAST_ASSIGN_OR_RETURN(std::string password, PreparedPassword(text));
  const auto begins_character = [](unsigned char byte) { return (byte & 0xc0) != 0x80; };
  if (std::count_if(password.begin(), password.end(), begins_character) < kPasswordCharactersMin) {
    return MakeStatus(absl::StatusCode::kInvalidArgument,
                      "the password must have at least {} characters", kPasswordCharactersMin);
  }
  return password;
}

}  // namespace

void LogConsoleRefusal(const AuthThrottle::Try& from, std::string_view user, std::string_view why) {
  // A proxy is not logged as `client`, so that fail2ban does not ban it.
  Log(LogLevel::kWarn, "login_failed",
      {{from.unnamed ? "proxy" : "client", from.client.ToString()},
       {"user", user},
       {"mechanism", "console"},
       {"reason", why}});
}

absl::StatusOr<Account> PasswordLogin::Check(const admin::SessionLoginRequest& request,
                                             AuthThrottle::Try from) {
  if (!parts_.records.CheckKeys().ok()) {
    return WithRemedy(
        absl::FailedPreconditionError("this node lacks the secrets key; use another node"),
        {"console"}, ", or run {} on this one");
  }
  Account account = UnsealAccount(parts_.records, request.name()).value_or(Account());
  from.user = account.version == 0 ? UnknownNameKey(request.name())
                                   : format("{}{}", kWebActorPrefix, account.name);
  from.version = static_cast<uint64_t>(account.open.password_set_us());
  std::optional<int64_t> step;
  {
    // Also covers the throttle, so that concurrent attempts are all counted in time.
    const MutexLock lock(mutex_);
    const absl::Time now = parts_.clock.Now();
    if (const auto wait = parts_.throttle.WaitOf(from, now); wait > absl::ZeroDuration()) {
      LogConsoleRefusal(from, account.name, "too many failures");
      return MakeStatus(absl::StatusCode::kResourceExhausted,
                        "too many failed logins from your address; try again in {} min",
                        absl::ToInt64Minutes(absl::Ceil(wait, absl::Minutes(1))));
    }
    bool fits = PasswordFits(account, request.password());
    if (fits && account.open.has_totp()) {
      step = TakeCode(account, request.code());
      fits = step.has_value();
    }
    if (!fits) {
      parts_.throttle.OnFailure(from, now);
      return RefuseCredentials(from, account);
    }
    // Not OnSuccess(), after which everybody at this address could guess without a limit.
    parts_.throttle.Forgive(from, now);
  }
  if (step && !ReplicateCode(account, *step)) return RefuseCredentials(from, account);
  return account;
}

bool PasswordLogin::PasswordFits(const Account& account, const std::string& password) {
  const record::AccountKeys& keys = account.keys;
  const uint32_t iterations = keys.stored_key().empty() ? parts_.iterations : keys.iterations();
  const ScramKeys given = KeysOf(PreparedPassword(password).value_or(""), keys.salt(), iterations);
  return SameBytes(given.stored_key, keys.stored_key());
}

std::optional<int64_t> PasswordLogin::TakeCode(const Account& account, const std::string& code) {
  // Somebody who has the password must not get more guesses from more addresses (RFC 4226, 7.3).
  const AuthThrottle::Try anywhere{{},
                                   /*unnamed=*/true,
                                   format("{}{}", kCodeThrottlePrefix, account.name),
                                   static_cast<uint64_t>(account.open.password_set_us())};
  const absl::Time now = parts_.clock.Now();
  if (parts_.throttle.WaitOf(anywhere, now) > absl::ZeroDuration()) return std::nullopt;
  const std::optional<int64_t> step = MatchTotp(account.keys.totp_secret(), code, now);
  int64_t& used = used_steps_[TotpSecretId(account)];
  if (!step || *step <= std::max(used, ReplicatedStep(*parts_.records.Current(), account))) {
    parts_.throttle.OnFailure(anywhere, now);
    return std::nullopt;
  }
  used = *step;
  // With one step of tolerance, valid steps are at most two apart.
  std::erase_if(used_steps_, [oldest = *step - 2](const auto& one) { return one.second < oldest; });
  parts_.throttle.Forgive(anywhere, now);
  return step;
}

bool PasswordLogin::ReplicateCode(const Account& account, int64_t step) {
  RecordEdit edit = parts_.records.EditOf(kUsedCodeKind, account.name);
  if (ReplicatedStep(*parts_.records.Current(), account) >= step) return false;
  record::UsedCode used;
  used.set_secret_id(TotpSecretId(account));
  used.set_step(step);
  edit.open = used.SerializeAsString();
  const absl::Status status = parts_.records.Change({edit}, UpkeepNote(account),
                                                    parts_.clock.Now() + kCodeReplicationTimeout);
  return !absl::IsAborted(status) || ReplicatedStep(*parts_.records.Current(), account) < step;
}

absl::StatusOr<Account> PasswordLogin::Invited(const std::string& token) const {
  const auto invites = [&](const absl::StatusOr<Account>& account) {
    return account.ok() && SameBytes(account->open.invitation_hash(), AccountTokenHash(token)) &&
           parts_.clock.Now() < absl::FromUnixMicros(account->open.invitation_expires_us());
  };
  const std::string name = AccountNameOfToken(token);
  // Only the invitation's holder learns that the account cannot be unsealed.
  if (invites(FindAccount(*parts_.records.Current(), name))) {
    absl::StatusOr<Account> account = UnsealAccount(parts_.records, name);
    if (!account.ok() || invites(account)) return account;
  }
  return WithCliHint(
      absl::PermissionDeniedError(
          "this invitation has expired or was already used; an operator creates a new one"),
      format(" with `holdfast admin reset {}`", name.empty() ? "NAME" : name));
}

absl::StatusOr<Account> PasswordLogin::Accept(const admin::InvitationAcceptRequest& request,
                                              bool requires_totp, absl::Time deadline) {
  HOLDFAST_ASSIGN_OR_RETURN(Account account, Invited(request.token()));
  HOLDFAST_ASSIGN_OR_RETURN(const std::string password,
                            AtField("password", NewPasswordOf(request.password())));
  const absl::Time now = parts_.clock.Now();
  std::optional<int64_t> step;
  if (!request.totp_secret().empty()) {
    const std::optional<std::string> secret = ParseTotpSecret(request.totp_secret());
    if (!secret) return absl::InvalidArgumentError("totp_secret must be 32 characters of base32");
    step = MatchTotp(*secret, request.code(), now);
    if (!step) {
      return InvalidInput(
          "code", "the code is wrong; enter the app's current code, and check the device's clock");
    }
    account.keys.set_totp_secret(*secret);
    account.open.set_has_totp(true);
  }
  if (requires_totp && !account.open.has_totp()) {
    return InvalidInput("code", "the policy requires an authenticator app (TOTP)");
  }
  account.keys.set_salt(RandomBytes(kAccountSaltBytes));
  account.keys.set_iterations(parts_.iterations);
  {
    const MutexLock lock(mutex_);
    account.keys.set_stored_key(
        KeysOf(password, account.keys.salt(), parts_.iterations).stored_key);
  }
  // Without a password there are no sessions, and the old value also works on nodes that lag.
  if (account.open.password_set_us() != 0) account.EndSessions();
  account.open.set_password_set_us(absl::ToUnixMicros(now));
  account.open.clear_invitation_hash();
  account.open.clear_invitation_expires_us();
  const ChangeNote note{format("{}{}", kWebActorPrefix, account.name), "admin password", "",
                        format("{}{}", account.name, step ? ", with a new TOTP secret" : "")};
  HOLDFAST_RETURN_IF_ERROR(SaveAccount(parts_.records, account, note, deadline));
  if (step) ReplicateCode(account, *step);
  return account;
}

}  // namespace holdfast::node
