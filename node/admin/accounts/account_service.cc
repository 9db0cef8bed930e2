#include "node/admin/accounts/account_service.h"

#include <absl/strings/escaping.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "base/text.h"
#include "node/admin/accounts/account.h"
#include "node/admin/core/access_rules.h"
#include "node/admin/core/admin_methods.h"
#include "node/admin/core/admin_requests.h"
#include "node/admin/core/admin_views.h"
#include "node/common/error_detail.h"
#include "node/objects/user_checks.h"
#include "node/replication/records/peer_keys.h"
#include "node/security/auth/password.h"
#include "node/security/tls/certificate_store.h"
#include "proto/accounts.grpc.pb.h"
#include "smtp/protocol/reply.h"

namespace holdfast::node {
namespace {

constexpr int kTokensPerAccountMax = 20;
constexpr size_t kTokenCommentBytesMax = 256;
constexpr uint64_t kTokenSecondsMax = uint64_t{3653} * 24 * 3600;
constexpr absl::Duration kTokenLifetimeDefault = absl::Hours(90 * 24);
constexpr absl::Duration kInvitationLifetime = absl::Hours(24);

void DropExpiredTokens(absl::Time now, Account* account) {
  auto& tokens = *account->open.mutable_tokens();
  const auto has_expired = [now](const record::Account::Token& token) {
    return absl::FromUnixMicros(token.expires_us()) <= now;
  };
  tokens.erase(std::remove_if(tokens.begin(), tokens.end(), has_expired), tokens.end());
}

void ShowAccount(const Account& account, admin::Account* shown) {
  const auto set = [](int64_t us, auto* time) { SetTimestamp(absl::FromUnixMicros(us), time); };
  const record::Account& open = account.open;
  shown->set_name(account.name);
  shown->set_role(account.role());
  shown->set_has_totp(open.has_totp());
  set(open.added_us(), shown->mutable_added());
  if (open.password_set_us() != 0) set(open.password_set_us(), shown->mutable_password_set());
  if (!open.invitation_hash().empty()) {
    set(open.invitation_expires_us(), shown->mutable_invitation_expires());
  }
  for (const record::Account::Token& token : open.tokens()) {
    admin::AccountToken& one = *shown->add_tokens();
    one.set_id(token.id());
    one.set_comment(token.comment());
    set(token.added_us(), one.mutable_added());
    set(token.expires_us(), one.mutable_expires());
  }
}

class AccountService final : public AdminMethods<admin::Accounts> {
 public:
  explicit AccountService(AccountServiceParts parts) : parts_(std::move(parts)) {}

  HOLDFAST_ADMIN_METHOD(AccountAdd, Add);
  HOLDFAST_ADMIN_METHOD(AccountList, List);
  HOLDFAST_ADMIN_METHOD(AccountChange, Change);
  HOLDFAST_ADMIN_METHOD(AccountReset, Reset);
  HOLDFAST_ADMIN_METHOD(AccountRemove, Remove);
  HOLDFAST_ADMIN_METHOD(AccountTokenAdd, AddToken);
  HOLDFAST_ADMIN_METHOD(AccountTokenRemove, RemoveToken);

 private:
  absl::Status List(const AdminCall&, const admin::AccountListRequest&,
                    admin::AccountListResponse* response) {
    const std::shared_ptr<const RecordSnapshot> records = parts_.record_store.Current();
    for (const RecordRow& row : records->All(kAccountKind)) {
      Account account = AccountOf(row);
      DropExpiredTokens(parts_.clock.Now(), &account);
      ShowAccount(account, response->add_accounts());
    }
    response->set_totp_required(parts_.requires_totp());
    return absl::OkStatus();
  }

  // `detail` follows the account's name in the audit log.
  absl::Status Save(const AdminCall& call, const Account& account, const std::string& detail) {
    return SaveAccount(parts_.record_store, account, NoteOf(call, account.name + detail),
                       call.deadline);
  }

  admin::ConsoleLink Invite(Account* account) const {
    const absl::Time expires = parts_.clock.Now() + kInvitationLifetime;
    return MakeConsoleLink(parts_.addresses, "invitation", account->Invite(expires), expires);
  }

  // The first sealed record makes nodes without its key refuse mail.
  absl::Status CheckSecretsKey(const RecordSnapshot& records) const {
    const auto& all = records.All();
    if (std::any_of(all.begin(), all.end(), RecordStore::HasSecret)) return absl::OkStatus();
    HOLDFAST_ASSIGN_OR_RETURN(const std::string key_id, parts_.record_store.SealingKeyId());
    return CheckPeersHaveKey(parts_.room.peers(), parts_.room.beats(), key_id);
  }

  absl::Status Add(const AdminCall& call, const admin::AccountAddRequest& request,
                   admin::AccountAddResponse* response) {
    Account account;
    HOLDFAST_ASSIGN_OR_RETURN(account.name, CheckedAccountName(request.name()));
    HOLDFAST_RETURN_IF_ERROR(CheckAccountRole(request.role()));
    const std::shared_ptr<const RecordSnapshot> records = parts_.record_store.Current();
    if (records->Find(kAccountKind, account.name) != nullptr) {
      return WithRemedy(AtField("name", MakeStatus(absl::StatusCode::kAlreadyExists,
                                                   "account `{0}` already exists", account.name)),
                        {"admin reset", {account.name}}, "; {} creates a new invitation");
    }
    HOLDFAST_RETURN_IF_ERROR(CheckAccountCount(records->All(kAccountKind).size() + 1));
    if (!request.force()) HOLDFAST_RETURN_IF_ERROR(CheckSecretsKey(*records));
    account.open.set_role(request.role());
    account.open.set_added_us(absl::ToUnixMicros(parts_.clock.Now()));
    account.EndSessions();
    if (!request.no_password()) *response->mutable_invitation() = Invite(&account);
    return Save(call, account, format(" as {}", RoleName(request.role())));
  }

  absl::Status Change(const AdminCall& call, const admin::AccountChangeRequest& request,
                      admin::AccountChangeResponse*) {
    HOLDFAST_RETURN_IF_ERROR(CheckAccountRole(request.role()));
    HOLDFAST_ASSIGN_OR_RETURN(Account account, UnsealAccount(parts_.record_store, request.name()));
    const std::string detail =
        format(" from {} to {}", RoleName(account.role()), RoleName(request.role()));
    account.open.set_role(request.role());
    return Save(call, account, detail);
  }

  absl::Status Reset(const AdminCall& call, const admin::AccountResetRequest& request,
                     admin::AccountResetResponse* response) {
    HOLDFAST_ASSIGN_OR_RETURN(Account account,
                              FindAccount(*parts_.record_store.Current(), request.name()));
    account.open.clear_password_set_us();
    account.open.clear_has_totp();
    account.open.clear_tokens();
    account.EndSessions();
    *response->mutable_invitation() = Invite(&account);
    return Save(call, account, "");
  }

  absl::Status Remove(const AdminCall& call, const admin::AccountRemoveRequest& request,
                      admin::AccountRemoveResponse*) {
    HOLDFAST_ASSIGN_OR_RETURN(const Account account,
                              FindAccount(*parts_.record_store.Current(), request.name()));
    std::vector<RecordEdit> edits;
    for (const std::string_view kind : {kAccountKind, kUsedCodeKind}) {
      RecordEdit edit = parts_.record_store.EditOf(kind, account.name);
      edit.remove = true;
      if (edit.expected_version != 0) edits.push_back(std::move(edit));
    }
    return parts_.record_store.Change(edits, NoteOf(call, account.name), call.deadline);
  }

  absl::Status AddToken(const AdminCall& call, const admin::AccountTokenAddRequest& request,
                        admin::AccountTokenAddResponse* response) {
    const std::string& comment = request.comment();
    if (comment.size() > kTokenCommentBytesMax || !CheckReason(comment, /*required=*/false).ok()) {
      return InvalidInput("comment", "a comment must be one line of at most {} bytes",
                          kTokenCommentBytesMax);
    }
    const uint64_t seconds = request.lifetime_seconds();
    if (seconds > kTokenSecondsMax) {
      return InvalidInput("lifetime_seconds", "a token must expire within ten years");
    }
    HOLDFAST_ASSIGN_OR_RETURN(Account account, UnsealAccount(parts_.record_store, request.name()));
    const absl::Time now = parts_.clock.Now();
    DropExpiredTokens(now, &account);
    if (account.open.tokens_size() >= kTokensPerAccountMax) {
      return MakeStatus(absl::StatusCode::kFailedPrecondition,
                        "account `{}` has {} tokens, which is the limit; revoke one first",
                        account.name, kTokensPerAccountMax);
    }
    const absl::Time expires =
        now + (seconds == 0 ? kTokenLifetimeDefault : absl::Seconds(seconds));
    response->set_id(absl::BytesToHexString(RandomBytes(4)));
    response->set_token(NewAccountToken(account.name));
    SetTimestamp(expires, response->mutable_expires());
    record::Account::Token& token = *account.open.add_tokens();
    token.set_id(response->id());
    token.set_hash(AccountTokenHash(response->token()));
    token.set_comment(comment);
    token.set_added_us(absl::ToUnixMicros(now));
    token.set_expires_us(absl::ToUnixMicros(expires));
    return Save(call, account, format(" {}", token.id()));
  }

  absl::Status RemoveToken(const AdminCall& call, const admin::AccountTokenRemoveRequest& request,
                           admin::AccountTokenRemoveResponse*) {
    HOLDFAST_ASSIGN_OR_RETURN(Account account, UnsealAccount(parts_.record_store, request.name()));
    auto& tokens = *account.open.mutable_tokens();
    const auto found = std::find_if(tokens.begin(), tokens.end(), [&request](const auto& one) {
      return one.id() == request.id();
    });
    if (found == tokens.end()) {
      // The id is not repeated, because it may be a whole token.
      return WithCliHint(MakeStatus(absl::StatusCode::kNotFound,
                                    "account `{}` has no token with this id", account.name),
                         "; see `holdfast admin list`");
    }
    tokens.erase(found);
    return Save(call, account, format(" --revoke {}", request.id()));
  }

  const AccountServiceParts parts_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeAccountService(AccountServiceParts parts) {
  return std::make_unique<AccountService>(std::move(parts));
}

}  // namespace holdfast::node
