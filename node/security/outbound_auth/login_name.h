// node/security/outbound_auth/login_name.h
// Identifies a provider login by its user, server and secret. Routes with the same login share its
// state: they are accepted or rejected together.
// Threads: pure functions.
#pragma once

#include <string>
#include <vector>

#include "base/check.h"
#include "base/text.h"
#include "node/config/settings.h"

namespace holdfast::node {

// The route must have a login. Example: "apikey at smtp.example:587, secret sendgrid".
// Nodes compare this key. It contains the user name, so it must never be shown.
inline std::string LoginName(const RouteSettings& route) {
  HOLDFAST_CHECK(route.login.has_value());
  const LoginSettings& login = *route.login;
  const std::string name = format("{} at {}:{}", login.account(), route.host, route.port);
  if (!login.oauth) return format("{}, secret {}", name, login.password_secret);
  const OAuthSettings& oauth = *login.oauth;
  return format("{}, token of {}{} by {}, secrets {} {}", name, oauth.client_id,
                oauth.service_account, oauth.token_url, oauth.client_secret, oauth.refresh_token);
}

// The same for one address of an IP pool, which is the end of the name.
inline std::string LoginNameFrom(const RouteSettings& route, std::string_view address) {
  return format("{}, from {}", LoginName(route), address);
}

// Names of the secrets that a route needs.
inline std::vector<std::string> SecretsOf(const RouteSettings& route) {
  std::vector<std::string> names = {route.client_certificate};
  if (route.login)
    names.insert(names.end(), {route.login->password_secret, route.login->user_secret});
  if (route.login && route.login->oauth) {
    const OAuthSettings& oauth = *route.login->oauth;
    names.insert(names.end(), {oauth.client_secret, oauth.refresh_token, oauth.service_account});
  }
  std::erase(names, "");
  return names;
}

}  // namespace holdfast::node
