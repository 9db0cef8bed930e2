#include "node/admin/accounts/sessions.h"

#include <absl/strings/escaping.h>
#include <absl/strings/str_split.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "base/ascii.h"
#include "base/text.h"
#include "node/admin/core/access_rules.h"
#include "node/common/error_detail.h"
#include "node/inbound/api/form.h"
#include "node/security/auth/password.h"
#include "node/security/auth/users.h"
#include "proto/record.pb.h"

namespace holdfast::node {
namespace {

using admin::ConsoleSession;

ConsoleSession SessionOf(const std::string& name, admin::AccessRole role, ConsoleSession::Kind kind,
                         std::optional<absl::Time> expires) {
  ConsoleSession session;
  session.set_name(name);
  session.set_role(role);
  session.set_kind(kind);
  if (expires) session.mutable_expires()->set_seconds(absl::ToUnixSeconds(*expires));
  return session;
}

// Empty if there is none.
std::string CookieValue(const WebRequest& request, const std::string& name) {
  const std::string prefix = name + "=";
  for (auto [field, end] = request.headers.equal_range("cookie"); field != end; ++field) {
    for (const auto part : absl::StrSplit(field->second, ';')) {
      const std::string_view pair = Trimmed(FromAbsl(part));
      if (pair.starts_with(prefix)) return std::string(pair.substr(prefix.size()));
    }
  }
  return "";
}

// Empty if it is repeated: one of the values may be the client's.
std::string OnlyHeader(const WebRequest& request, const std::string& name) {
  return request.headers.count(name) == 1 ? request.headers.find(name)->second : "";
}

bool ComesFrom(const WebRequest& request, const std::vector<Network>& networks) {
  return std::any_of(networks.begin(), networks.end(),
                     [&request](const Network& one) { return Covers(one, request.peer); });
}

}  // namespace

ConsoleSessions::ConsoleSessions(Parts parts)
    : parts_(std::move(parts)),
      seal_name_(format("console session of {}", parts_.cluster_id)),
      proxy_secret_(parts_.console.sso.value_or(SsoSettings()).secret_file, absl::Seconds(1)) {}

absl::Status ConsoleSessions::CheckMember() const {
  if (!parts_.is_removed()) return absl::OkStatus();
  return absl::UnauthenticatedError("this node was removed from the cluster; use another node");
}

absl::StatusOr<ConsoleSession> ConsoleSessions::Identify(const WebRequest& request) {
  HOLDFAST_RETURN_IF_ERROR(CheckMember());
  if (request.bearer_token) return ByToken(*request.bearer_token);
  const std::string link = CookieValue(request, CookieName(request, Cookie::kLink));
  if (auto session = ByLinkCookie(link)) return *std::move(session);
  const std::string account = CookieValue(request, CookieName(request, Cookie::kAccount));
  if (auto session = ByAccountCookie(account)) return *std::move(session);
  const std::optional<SsoSettings>& sso = parts_.console.sso;
  if (sso && request.at_console && request.headers.contains(sso->user_header)) {
    return ByProxy(request, *sso);
  }
  if (link.empty() && account.empty()) {
    return WithCliHint(absl::NotFoundError("log in"),
                       ", or send a token from `holdfast admin token`");
  }
  return absl::UnauthenticatedError("your session has ended; log in again");
}

absl::StatusOr<WebCaller> ConsoleSessions::Authenticate(const WebRequest& request) {
  const absl::StatusOr<ConsoleSession> session = Identify(request);
  if (!session.ok()) return absl::UnauthenticatedError(session.status().message());
  const std::string_view prefix = session->kind() == ConsoleSession::SSO ? "sso:" : kWebActorPrefix;
  return WebCaller{format("{}{}", prefix, session->name()), session->role()};
}

absl::StatusOr<ConsoleSession> ConsoleSessions::ByToken(const std::string& token) const {
  const Account account =
      FindAccount(*parts_.records.Current(), AccountNameOfToken(token)).value_or(Account());
  const std::string hash = AccountTokenHash(token);
  for (const record::Account::Token& stored : account.open.tokens()) {
    const absl::Time expires = absl::FromUnixMicros(stored.expires_us());
    if (SameBytes(stored.hash(), hash) && parts_.clock.Now() < expires) {
      return SessionOf(account.name, account.role(), ConsoleSession::TOKEN, expires);
    }
  }
  return WithCliHint(absl::UnauthenticatedError("the token is wrong, expired or revoked"),
                     "; `holdfast admin token NAME` creates one");
}

std::optional<ConsoleSession> ConsoleSessions::ByLinkCookie(const std::string& value) {
  if (value.empty()) return std::nullopt;
  const MutexLock lock(mutex_);
  const auto link = FindLink(link_sessions_, value);
  if (link == link_sessions_.end()) return std::nullopt;
  return SessionOf(link->name, link->role, ConsoleSession::LINK,
                   parts_.clock.Now() + (link->ends - parts_.clock.SinceBoot()));
}

std::optional<ConsoleSession> ConsoleSessions::ByAccountCookie(const std::string& value) const {
  std::string sealed;
  if (value.empty() || !absl::WebSafeBase64Unescape(value, &sealed)) return std::nullopt;
  const absl::StatusOr<std::string> plain = parts_.keys.Open(sealed, seal_name_);
  record::SessionCookie cookie;
  if (!plain.ok() || !cookie.ParseFromString(*plain)) return std::nullopt;
  const absl::Time expires = absl::FromUnixMicros(cookie.expires_us());
  const absl::StatusOr<Account> account = UnsealAccount(parts_.records, cookie.name());
  if (!account.ok() || expires <= parts_.clock.Now() ||
      !SameBytes(account->keys.session_value(), cookie.session_value()) ||
      (!account->open.has_totp() && requires_totp())) {
    return std::nullopt;
  }
  return SessionOf(account->name, account->role(), ConsoleSession::PASSWORD, expires);
}

absl::StatusOr<ConsoleSession> ConsoleSessions::ByProxy(const WebRequest& request,
                                                        const SsoSettings& sso) {
  const auto refuse = [](std::string_view why) {
    return MakeStatus(absl::StatusCode::kUnauthenticated, "single sign-on failed: {}", why);
  };
  if (!ComesFrom(request, sso.proxies)) {
    return refuse(format("{} is not in console.sso.proxies", request.peer.ToString()));
  }
  const MutexLock lock(mutex_);
  proxy_secret_.Look(parts_.clock.SinceBoot());
  const std::string_view secret = Trimmed(proxy_secret_.text());
  if (secret.size() < kSsoSecretBytesMin) {
    return refuse(format("console.sso.secret_file is unreadable or has fewer than {} characters",
                         kSsoSecretBytesMin));
  }
  if (!SameBytes(AccountTokenHash(OnlyHeader(request, "x-holdfast-proxy-secret")),
                 AccountTokenHash(secret))) {
    return refuse("X-Holdfast-Proxy-Secret does not match console.sso.secret_file");
  }
  const std::string name = AccountName(OnlyHeader(request, sso.user_header));
  if (name.empty()) {
    return refuse(format("{} must be one name of 1 to 64 characters from a-z 0-9 - _ . + @",
                         sso.user_header));
  }
  const absl::StatusOr<Account> account = FindAccount(*parts_.records.Current(), name);
  if (!account.ok() && sso.default_role.empty()) {
    return WithCliHint(refuse("you have no account; an operator creates it"),
                       format(" with `holdfast admin add {} --role ROLE --no-password`", name));
  }
  return SessionOf(name, account.ok() ? account->role() : ParseRole(sso.default_role),
                   ConsoleSession::SSO, std::nullopt);
}

std::string ConsoleSessions::AddLink(Link link, absl::Duration lifetime, Links* links) const {
  std::string token = NewAccountToken("");
  link.hash = AccountTokenHash(token);
  link.ends = parts_.clock.SinceBoot() + lifetime;
  std::erase_if(*links, [this](const Link& one) { return one.ends <= parts_.clock.SinceBoot(); });
  const auto is_own = [&link](const Link& one) { return one.name == link.name; };
  if (std::count_if(links->begin(), links->end(), is_own) >= kLoginLinksMax) {
    links->erase(std::find_if(links->begin(), links->end(), is_own));
  }
  links->push_back(std::move(link));
  return token;
}

ConsoleSessions::Links::const_iterator ConsoleSessions::FindLink(const Links& links,
                                                                 const std::string& token) const {
  const std::string hash = AccountTokenHash(token);
  return std::find_if(links.begin(), links.end(), [&](const Link& link) {
    return link.hash == hash && parts_.clock.SinceBoot() < link.ends &&
           (!link.is_admitted || link.is_admitted());
  });
}

std::string ConsoleSessions::NewLink(const std::string& name, admin::AccessRole role,
                                     std::function<bool()> is_admitted) {
  const MutexLock lock(mutex_);
  return AddLink({"", name, role, std::move(is_admitted), {}}, kLoginLinkLifetime, &links_);
}

// Cookies ignore ports, and several clusters or nodes may be reached through one host name.
std::string ConsoleSessions::CookieName(const WebRequest& request, Cookie cookie) const {
  return format("{}holdfast-{}{}", request.is_https ? "__Host-" : "",
                PercentEncoded(parts_.cluster_id),
                cookie == Cookie::kLink ? format("-node{}", parts_.node.value()) : "");
}

void ConsoleSessions::SetCookie(WebCall& call, Cookie cookie, std::string_view value) const {
  call.AddCookie(format("{}={}; Path=/; Max-Age={}; HttpOnly; SameSite=Strict{}",
                        CookieName(call.request(), cookie), value,
                        value.empty() ? 0 : absl::ToInt64Seconds(kSessionLifetime),
                        call.request().is_https ? "; Secure" : ""));
}

absl::StatusOr<ConsoleSession> ConsoleSessions::BeginWithLink(const std::string& token,
                                                              WebCall& call) {
  const MutexLock lock(mutex_);
  const auto found = FindLink(links_, token);
  if (found == links_.end()) {
    return WithRemedy(
        MakeStatus(absl::StatusCode::kPermissionDenied,
                   "this login link has expired, was already used, or is not from node {}",
                   parts_.node.value()),
        {"console"}, "; run {} for a new one");
  }
  const Link link = *found;  // NOLINT(performance-*): the original is erased.
  links_.erase(found);
  SetCookie(call, Cookie::kLink, AddLink(link, kSessionLifetime, &link_sessions_));
  return SessionOf(link.name, link.role, ConsoleSession::LINK,
                   parts_.clock.Now() + kSessionLifetime);
}

absl::StatusOr<ConsoleSession> ConsoleSessions::Begin(const Account& account, WebCall& call) {
  const absl::Time expires = parts_.clock.Now() + kSessionLifetime;
  record::SessionCookie cookie;
  cookie.set_name(account.name);
  cookie.set_expires_us(absl::ToUnixMicros(expires));
  cookie.set_session_value(account.keys.session_value());
  // With the key of the account's record, because other nodes may still lack a newer one.
  const std::shared_ptr<const RecordSnapshot> records = parts_.records.Current();
  const RecordRow* const row = records->Find(kAccountKind, account.name);
  record::Value stored;
  if (row == nullptr || !stored.ParseFromString(row->value)) {
    return absl::PermissionDeniedError("the account was removed");
  }
  HOLDFAST_ASSIGN_OR_RETURN(
      const std::string sealed,
      parts_.keys.Seal(cookie.SerializeAsString(), seal_name_, stored.sealed()));
  SetCookie(call, Cookie::kAccount, absl::WebSafeBase64Escape(sealed));
  EndLinkSession(call);
  return SessionOf(account.name, account.role(), ConsoleSession::PASSWORD, expires);
}

void ConsoleSessions::EndLinkSession(WebCall& call) {
  const std::string value = CookieValue(call.request(), CookieName(call.request(), Cookie::kLink));
  if (value.empty()) return;
  SetCookie(call, Cookie::kLink, "");
  const MutexLock lock(mutex_);
  const auto found = FindLink(link_sessions_, value);
  if (found != link_sessions_.end()) link_sessions_.erase(found);
}

absl::Status ConsoleSessions::End(WebCall& call, absl::Time deadline) {
  EndLinkSession(call);
  SetCookie(call, Cookie::kAccount, "");
  const std::optional<ConsoleSession> session =
      ByAccountCookie(CookieValue(call.request(), CookieName(call.request(), Cookie::kAccount)));
  if (!session) return absl::OkStatus();
  HOLDFAST_ASSIGN_OR_RETURN(Account account, UnsealAccount(parts_.records, session->name()));
  account.EndSessions();
  account.open.clear_invitation_hash();
  account.open.clear_invitation_expires_us();
  return SaveAccount(parts_.records, account, UpkeepNote(account), deadline);
}

}  // namespace holdfast::node
