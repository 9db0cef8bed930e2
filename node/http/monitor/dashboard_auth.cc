#include "node/http/monitor/dashboard_auth.h"

#include <absl/strings/escaping.h>
#include <absl/strings/match.h>

#include <optional>
#include <string_view>
#include <utility>

#include "base/ascii.h"
#include "base/log.h"
#include "node/security/auth/password.h"

namespace holdfast::node {
namespace {

constexpr std::string_view kScheme = "Basic ";

struct BasicLogin {
  std::string user;
  std::string password;
};

// RFC 7617. nullopt: the request has no Basic credentials.
std::optional<BasicLogin> LoginOf(std::string_view authorization) {
  if (!absl::StartsWithIgnoreCase(ToAbsl(authorization), ToAbsl(kScheme))) return std::nullopt;
  std::string text;
  if (!absl::Base64Unescape(ToAbsl(Trimmed(authorization.substr(kScheme.size()))), &text)) {
    return BasicLogin();
  }
  const size_t colon = text.find(':');
  if (colon == std::string::npos) return BasicLogin();
  return BasicLogin{text.substr(0, colon), text.substr(colon + 1)};
}

// Normalized, and hashed so that timing does not reveal the length.
std::string Digest(const std::string& text) {
  return HmacSha256("page", PreparedPassword(text).value_or(text));
}

bool Fits(const BasicLogin& given, const std::string& user, const std::string& password) {
  const bool user_fits = SameBytes(Digest(given.user), Digest(user));
  const bool password_fits = SameBytes(Digest(given.password), Digest(password));
  return user_fits && password_fits && !password.empty();
}

AuthThrottle::Try TryOf(const PageVisit& visit, uint64_t version) {
  AuthThrottle::Try one;
  one.client = visit.client.address;
  // Not the given name: it is no cluster user, and may be a mistyped password.
  one.user = std::string(1, kNobodysMark) + "page";
  one.version = version;
  const std::optional<smtp::IpAddress> client = ClientOf(visit);
  one.unnamed = !client.has_value();
  one.client = client.value_or(one.client);
  return one;
}

// As with SMTP AUTH, a proxy is not logged as `client`, so that fail2ban does not ban it.
void LogFailure(const AuthThrottle::Try& one, std::string_view why) {
  Log(LogLevel::kWarn, "login_failed",
      {{one.unnamed ? "proxy" : "client", one.client.ToString()},
       {"user", ""},
       {"mechanism", "page"},
       {"reason", why}});
}

PageAnswer Later(absl::Duration wait) {
  const int64_t minutes = absl::ToInt64Minutes(wait + absl::Seconds(59));
  return {PageAccess::kLater,
          format("Too many failed logins from your address; try again in {} minute{}\n", minutes,
                 minutes == 1 ? "" : "s"),
          wait};
}

}  // namespace

PageAnswer DashboardAuth::Ask(const PageVisit& visit) const {
  PageAnswer answer = LogIn(visit);
  return answer.logged_in || !IsLocal(visit) ? answer : PageAnswer();
}

PageAnswer DashboardAuth::LogIn(const PageVisit& visit) const {
  if (!parts_.policy.known()) {
    return {PageAccess::kBroken, "This node is starting and has not received the policy yet\n", {}};
  }
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  const std::optional<PageLoginSettings>& login = policy->settings().page_login;
  if (!login) return {PageAccess::kClosed, AccessAdvice(visit), {}};
  const PageAnswer ask = {
      PageAccess::kLogIn,
      "The dashboard shows mail addresses. Log in with the credentials of `page_login` in the "
      "cluster's policy.\n",
      {}};
  const std::optional<BasicLogin> given = LoginOf(visit.authorization);
  if (!given) return ask;
  const absl::StatusOr<LoginSecret> secret = parts_.secret(login->password_secret);
  if (!secret.ok()) {
    Log(LogLevel::kWarn, "page_login_unreadable", {{"reason", Message(secret.status())}});
    return {PageAccess::kBroken,
            "This node cannot read the dashboard password. For the reason, run on the node:\n"
            "  holdfast secret list\n",
            {}};
  }
  const AuthThrottle::Try one = TryOf(visit, secret->version);
  const absl::Time now = parts_.clock.Now();
  const absl::Duration wait = parts_.guard.WaitOf(one, now);
  if (wait > absl::ZeroDuration()) {
    LogFailure(one, "too many failures");
    return Later(wait);
  }
  if (!Fits(*given, login->user, secret->value)) {
    parts_.guard.OnFailure(one, now);
    LogFailure(one, "wrong user or password");
    return ask;
  }
  parts_.guard.Forgive(one, now);
  return {PageAccess::kOpen, "", {}, /*logged_in=*/true};
}

}  // namespace holdfast::node
