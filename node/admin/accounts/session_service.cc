#include "node/admin/accounts/session_service.h"

#include <string>
#include <utility>

#include "base/byte_budget.h"
#include "base/log.h"
#include "base/text.h"
#include "node/admin/accounts/password_login.h"
#include "node/admin/accounts/totp.h"
#include "node/admin/core/access_rules.h"
#include "node/admin/core/admin_methods.h"
#include "node/common/error_detail.h"
#include "node/inbound/api/form.h"
#include "node/security/auth/password.h"
#include "proto/accounts.grpc.pb.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kOwnInvitationLifetime = absl::Minutes(15);
// Short, because these calls share few threads with logins, which must work without a quorum.
constexpr absl::Duration kSessionWriteTimeout = absl::Seconds(5);
// A login that waits for the hashing keeps its gRPC thread, even if its client has left.
constexpr int kConcurrentLoginsMax = 8;

AuthThrottle::Try ClientOf(const WebRequest& request) {
  return {request.client.value_or(request.peer), /*unnamed=*/!request.client, "", 0};
}

class SessionService final : public AdminMethods<admin::Sessions> {
 public:
  explicit SessionService(SessionServiceParts parts)
      : parts_(std::move(parts)),
        sessions_(*parts_.sessions),
        passwords_({parts_.records, parts_.throttle, parts_.clock}) {}

  HOLDFAST_ADMIN_METHOD(SessionLink, Link);
  HOLDFAST_ADMIN_METHOD(SessionShow, Show);
  HOLDFAST_ADMIN_METHOD(SessionLogin, Login);
  HOLDFAST_ADMIN_METHOD(SessionLogout, Logout);
  HOLDFAST_ADMIN_METHOD(InvitationShow, Describe);
  HOLDFAST_ADMIN_METHOD(InvitationAccept, Accept);

 private:
  static absl::StatusOr<std::shared_ptr<WebCall>> OverHttp(const AdminCall& call) {
    if (call.context->IsCancelled()) return absl::CancelledError("");
    if (std::shared_ptr<WebCall> web = WebCallOf(*call.context)) return web;
    return absl::FailedPreconditionError("this method is served only over HTTP");
  }

  absl::StatusOr<std::shared_ptr<WebCall>> ForLogin(const AdminCall& call) const {
    HOLDFAST_RETURN_IF_ERROR(sessions_.CheckMember());
    return OverHttp(call);
  }

  absl::StatusOr<ByteBudget::Reservation> TakeLoginSlot() {
    if (auto slot = login_slots_.TryReserve(1)) return *std::move(slot);
    return absl::ResourceExhaustedError("too many logins are in progress; try again");
  }

  absl::Time WriteDeadline() const { return parts_.clock.Now() + kSessionWriteTimeout; }

  void LogLogin(const WebCall& web, const admin::ConsoleSession& session,
                const char* mechanism) const {
    const AuthThrottle::Try from = ClientOf(web.request());
    Log(LogLevel::kInfo, "console_login",
        {{from.unnamed ? "proxy" : "client", from.client.ToString()},
         {"user", session.name()},
         {"role", RoleName(session.role())},
         {"mechanism", mechanism}});
  }

  // A link lasts only while its caller's certificate is neither revoked nor a removed node's.
  std::function<bool()> AdmissionOf(const grpc::ServerContext& context) const {
    const auto auth = context.auth_context();
    if (auth == nullptr || !auth->IsPeerAuthenticated()) return nullptr;
    return [authorize = parts_.authorize, caller = CallerOf(*auth)] {
      return authorize(caller, "/holdfast.admin.Sessions/SessionLink").ok();
    };
  }

  absl::Status Link(const AdminCall& call, const admin::SessionLinkRequest& request,
                    admin::SessionLinkResponse* response) {
    ConsoleAddresses addresses = parts_.addresses;
    addresses.console_url = request.local() ? "" : parts_.own_console_url();
    response->set_name(call.actor.substr(call.actor.find(':') + 1));
    response->set_role(call.role == admin::MEMBER ? admin::OPERATOR : call.role);
    const std::string token =
        sessions_.NewLink(response->name(), response->role(), AdmissionOf(*call.context));
    *response->mutable_link() =
        MakeConsoleLink(addresses, "login", token, parts_.clock.Now() + kLoginLinkLifetime);
    if (response->link().url().empty()) {
      return WithCliHint(absl::FailedPreconditionError(
                             "http_address is \"off\" on this node; set it in the node file"),
                         ", or run `holdfast setup --console`");
    }
    Log(LogLevel::kInfo, "console_link_created",
        {{"actor", call.Audited()}, {"role", RoleName(response->role())}});
    return absl::OkStatus();
  }

  absl::Status Show(const AdminCall& call, const admin::SessionShowRequest&,
                    admin::SessionShowResponse* response) {
    HOLDFAST_ASSIGN_OR_RETURN(const auto web, OverHttp(call));
    const absl::StatusOr<admin::ConsoleSession> session = sessions_.Identify(web->request());
    if (session.ok()) {
      *response->mutable_session() = *session;
    } else if (!absl::IsNotFound(session.status())) {
      response->set_problem(DetailOf(session.status()).text());
    }
    return absl::OkStatus();
  }

  absl::Status LoginWithLink(WebCall& web, const std::string& token,
                             admin::SessionLoginResponse* response) {
    const absl::StatusOr<admin::ConsoleSession> session = sessions_.BeginWithLink(token, web);
    if (session.ok()) {
      *response->mutable_session() = *session;
      LogLogin(web, *session, "link");
    } else {
      LogConsoleRefusal(ClientOf(web.request()), "", "invalid login link");
    }
    return session.status();
  }

  absl::Status Login(const AdminCall& call, const admin::SessionLoginRequest& request,
                     admin::SessionLoginResponse* response) {
    HOLDFAST_ASSIGN_OR_RETURN(const auto web, ForLogin(call));
    if (!request.link_token().empty()) return LoginWithLink(*web, request.link_token(), response);
    HOLDFAST_ASSIGN_OR_RETURN(const auto slot, TakeLoginSlot());
    HOLDFAST_ASSIGN_OR_RETURN(Account account, passwords_.Check(request, ClientOf(web->request())));
    if (request.change_credentials() || (!account.open.has_totp() && sessions_.requires_totp())) {
      response->set_invitation_token(account.Invite(parts_.clock.Now() + kOwnInvitationLifetime));
      return Annotate(SaveAccount(parts_.records, account, UpkeepNote(account), WriteDeadline()),
                      "cannot set a password or TOTP secret now");
    }
    HOLDFAST_ASSIGN_OR_RETURN(*response->mutable_session(), sessions_.Begin(account, *web));
    LogLogin(*web, response->session(), account.open.has_totp() ? "password+totp" : "password");
    return absl::OkStatus();
  }

  absl::Status Logout(const AdminCall& call, const admin::SessionLogoutRequest&,
                      admin::SessionLogoutResponse* response) {
    HOLDFAST_ASSIGN_OR_RETURN(const auto web, OverHttp(call));
    if (const absl::Status ended = sessions_.End(*web, WriteDeadline()); !ended.ok()) {
      response->set_warning(
          format("only this browser's cookie was cleared, and the account's sessions may stay "
                 "valid until they expire: {}",
                 Message(ended)));
    }
    if (const std::optional<WebCaller>& caller = web->caller()) {
      Log(LogLevel::kInfo, "console_logout", {{"actor", caller->actor}});
    }
    return absl::OkStatus();
  }

  absl::Status Describe(const AdminCall& call, const admin::InvitationShowRequest& request,
                        admin::InvitationShowResponse* response) const {
    HOLDFAST_RETURN_IF_ERROR(ForLogin(call).status());
    HOLDFAST_ASSIGN_OR_RETURN(const Account account, passwords_.Invited(request.token()));
    response->set_name(account.name);
    response->set_role(account.role());
    // New each time, so that whoever passed the link on cannot know it.
    response->set_totp_secret(TotpSecretText(RandomBytes(kTotpSecretBytes)));
    // Some apps overwrite an entry that has the same issuer and name.
    const std::string issuer = PercentEncoded(format("Holdfast {:.24}", sessions_.cluster_id()));
    response->set_totp_uri(format("otpauth://totp/{0}:{1}?secret={2}&issuer={0}", issuer,
                                  PercentEncoded(account.name), response->totp_secret()));
    response->set_totp_required(sessions_.requires_totp());
    response->set_has_totp(account.open.has_totp());
    return absl::OkStatus();
  }

  absl::Status Accept(const AdminCall& call, const admin::InvitationAcceptRequest& request,
                      admin::InvitationAcceptResponse* response) {
    HOLDFAST_ASSIGN_OR_RETURN(const auto web, ForLogin(call));
    HOLDFAST_ASSIGN_OR_RETURN(const auto slot, TakeLoginSlot());
    // The deadline also covers the hashing.
    HOLDFAST_ASSIGN_OR_RETURN(
        const Account account,
        passwords_.Accept(request, sessions_.requires_totp(), WriteDeadline() + absl::Seconds(10)));
    HOLDFAST_ASSIGN_OR_RETURN(*response->mutable_session(), sessions_.Begin(account, *web));
    LogLogin(*web, response->session(), "invitation");
    return absl::OkStatus();
  }

  const SessionServiceParts parts_;
  ConsoleSessions& sessions_;
  PasswordLogin passwords_;
  ByteBudget login_slots_{kConcurrentLoginsMax};
};

}  // namespace

std::unique_ptr<grpc::Service> MakeSessionService(SessionServiceParts parts) {
  return std::make_unique<SessionService>(std::move(parts));
}

}  // namespace holdfast::node
