#include "node/config/trust_reader.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/text.h"
#include "node/common/error_detail.h"
#include "node/config/config_values.h"
#include "node/config/network_address.h"
#include "node/config/network_hint.h"
#include "node/config/written_names.h"
#include "proto/config.pb.h"
#include "smtp/protocol/address.h"
#include "smtp/protocol/ip_address.h"

namespace holdfast::node {

std::string RequiredSecret(const ConfigScope& scope, std::string_view field,
                           const PolicyReadOptions& options) {
  std::string name = scope.RequiredText(field);
  if (name.empty()) return "";
  if (!IsPlainName(name)) {
    scope.Problem(
        field,
        WithRemedy(absl::InvalidArgumentError("expected the name of a secret, not its value"),
                   {"secret set", {"NAME"}}, "; store the value with {}"));
    return "";
  }
  if (options.secrets && !options.secrets->contains(name)) {
    const absl::Status missing =
        WithRemedy(MakeStatus(absl::StatusCode::kNotFound, "there is no secret `{}`", name),
                   {"secret set", {name}}, "; create it with {}");
    scope.Note(options.is_earlier ? ProblemKind::kWarning : ProblemKind::kMistake, field, -1,
               std::string(missing.message()), name, missing);
  }
  return name;
}

namespace {

constexpr std::string_view kGoogleTokenUrl = "https://oauth2.googleapis.com/token";
constexpr std::string_view kGoogleScope = "https://mail.google.com/";
// For an application that sends as itself, and for one that sends with a user's consent.
constexpr std::string_view kMicrosoftAppScope = "https://outlook.office365.com/.default";
constexpr std::string_view kMicrosoftUserScope =
    "https://outlook.office.com/SMTP.Send offline_access";

void ReadMicrosoft(const ConfigScope& scope, OAuthSettings* oauth) {
  const std::string tenant = scope.RequiredText("tenant");
  // The tenant becomes part of a URL.
  if (!tenant.empty() && !IsPlainName(tenant)) {
    scope.Problem(
        "tenant",
        format("`{}` is not a valid tenant; expected \"shop.example\", or its id", tenant));
  }
  oauth->token_url = format("https://login.microsoftonline.com/{}/oauth2/v2.0/token", tenant);
  oauth->scope = oauth->refresh_token.empty() ? kMicrosoftAppScope : kMicrosoftUserScope;
}

bool IsTokenUrl(std::string_view url) {
  constexpr std::string_view kSecure = "https://";
  if (url.find_first_of(" \t@") != std::string_view::npos) return false;
  if (url.starts_with(kSecure)) return url.size() > kSecure.size();
  return url.starts_with("http://127.") || url.starts_with("http://[::1]");
}

OAuthSettings ReadOAuth(const ConfigScope& scope, const PolicyReadOptions& options) {
  OAuthSettings oauth;
  const auto read = [&](std::string_view field, std::string* name) {
    if (scope.Has(field)) *name = RequiredSecret(scope, field, options);
  };
  read("client_secret", &oauth.client_secret);
  read("refresh_token", &oauth.refresh_token);
  read("service_account", &oauth.service_account);
  if (!scope.Has("service_account")) {
    oauth.client_id = scope.RequiredText("client_id");
    if (!scope.Has("client_secret") && !scope.Has("refresh_token")) {
      scope.Problem("client_secret",
                    "OAuth credentials are required: set `client_secret`, `refresh_token` or "
                    "`service_account` to the name of a secret");
    }
  } else if (scope.Has("client_id") || scope.Has("client_secret") || scope.Has("refresh_token")) {
    scope.Problem(
        "service_account",
        "service_account cannot be combined with client_id, client_secret or refresh_token");
  }
  const std::optional<int> provider = scope.Enumerator("provider");
  if (provider == config::MICROSOFT) {
    ReadMicrosoft(scope, &oauth);
  } else if (scope.Has("tenant")) {
    scope.Problem("tenant", "tenant requires provider: MICROSOFT");
  }
  if (provider == config::GOOGLE) {
    oauth.token_url = kGoogleTokenUrl;
    oauth.scope = kGoogleScope;
  }
  if (scope.Has("token_url") || !provider) {
    oauth.token_url = scope.RequiredText("token_url");
    if (!oauth.token_url.empty() && !IsTokenUrl(oauth.token_url)) {
      scope.Problem("token_url", format("`{}` is not a valid token URL; expected an HTTPS URL, "
                                        "such as \"https://login.example.com/token\"",
                                        oauth.token_url));
    }
  }
  scope.ReadText("scope", &oauth.scope);
  return oauth;
}

void ReadLogin(const ConfigScope& route_scope, const PolicyReadOptions& options,
               RouteSettings* route) {
  const ConfigScope scope = route_scope.Nested("login");
  LoginSettings login;
  if (!scope.Has("user_secret")) {
    login.user = scope.RequiredText("user");
  } else if (scope.Has("user")) {
    scope.Problem("user_secret", "`user` and `user_secret` cannot be combined; remove one");
  } else if (scope.Has("oauth")) {
    scope.Problem("user_secret", "`oauth` needs the mailbox's address in `user`; set that instead");
  } else {
    login.user_secret = RequiredSecret(scope, "user_secret", options);
  }
  if (scope.Has("oauth")) {
    if (scope.Has("password_secret")) {
      scope.Problem("password_secret",
                    "`oauth` and `password_secret` cannot be combined; remove one");
    }
    login.oauth = ReadOAuth(scope.Nested("oauth"), options);
  } else {
    login.password_secret = RequiredSecret(scope, "password_secret", options);
  }
  if (route_scope.Has("tls") && route->tls != TlsPolicy::kVerify) {
    route_scope.Problem("tls",
                        "credentials are sent only to a server with a verified certificate; set "
                        "tls: TLS_VERIFY, or omit tls");
  }
  // With an MX lookup, forged DNS could name an attacker's host that has a valid certificate.
  if (route->kind != NextHopKind::kHost) {
    route_scope.Problem("login",
                        "a login requires a fixed host; set next_hop to its name in brackets: "
                        "\"[smtp.example.com]\"");
  }
  route->tls = TlsPolicy::kVerify;
  route->login = std::move(login);
}

// nullopt: invalid. A date means the end of that day.
std::optional<absl::Time> ReadEnd(std::string_view text) {
  absl::Time time;
  if (absl::ParseTime("%Y-%m-%d", ToAbsl(text), &time, nullptr)) return time + absl::Hours(24);
  if (absl::ParseTime(absl::RFC3339_full, ToAbsl(text), &time, nullptr)) return time;
  return std::nullopt;
}

void ReadSendLimits(const ConfigScope& scope, SendLimits* limits) {
  if (scope.Has("limit")) {
    const std::string text = scope.Text("limit");
    limits->recipients = ParseSendLimit(text);
    if (!limits->recipients) scope.Problem("limit", NoSendLimit(text));
  }
  scope.ReadNumber("message_bytes_max", &limits->message_bytes_max, kSendBytesMin,
                   uint64_t{2} << 30);
  scope.ReadNumber("connections_max", &limits->connections_max, 1, kSendConnectionsMax);
}

}  // namespace

void ReadRouteTrust(const ConfigScope& scope, const PolicyReadOptions& options,
                    RouteSettings* route) {
  if (!route->is_fallback && scope.Has("sender")) {
    const std::string text = scope.Text("sender");
    const std::optional<std::string> key = text == "<>" ? text : PolicySender(text);
    if (key) {
      route->sender = *key;
    } else {
      scope.Problem("sender", format("`{}` is not a valid sender; expected \"news@example.com\", "
                                     "\"@example.com\" for a whole domain, or \"<>\" for bounces",
                                     text));
    }
  }
  route->implicit_tls = route->port == kImplicitTlsPort;
  scope.ReadFlag("implicit_tls", &route->implicit_tls);
  if (route->implicit_tls && route->tls == TlsPolicy::kNone) {
    scope.Problem("tls", "implicit_tls and TLS_NONE cannot be combined; remove one");
  }
  scope.ReadFlag("keep_provider_fields", &route->keep_provider_fields);
  if (scope.Has("dkim_signatures_max")) {
    scope.ReadNumber("dkim_signatures_max", &route->dkim_signatures_max.emplace(), 0, 100);
  }
  if (scope.Has("ehlo_name")) {
    const std::string text = scope.Text("ehlo_name");
    const std::optional<std::string> key = smtp::DomainKey(text);
    if (key) {
      route->ehlo_name = *key;
    } else {
      scope.Problem("ehlo_name",
                    format("`{}` is not a valid host name, such as \"relay.example.com\"", text));
    }
  }
  if (scope.Has("client_certificate")) {
    route->client_certificate = RequiredSecret(scope, "client_certificate", options);
    if (!scope.Has("tls")) {
      route->tls = TlsPolicy::kVerify;
    } else if (route->tls != TlsPolicy::kVerify && route->tls != TlsPolicy::kEncrypt) {
      scope.Problem("tls", "a client certificate requires TLS; set tls: TLS_VERIFY, or omit tls");
    }
  }
  if (scope.Has("login")) ReadLogin(scope, options, route);
}

void ReadOutboundIdentity(const ConfigScope& outbound, PolicySettings* settings) {
  for (int i = 0; i < outbound.CountOf("public_addresses"); ++i) {
    const std::string text = outbound.Text("public_addresses", i);
    if (const std::optional<smtp::IpAddress> address = smtp::IpAddress::Parse(text)) {
      settings->public_addresses.push_back(address->ToString());
    } else {
      outbound.ProblemAt("public_addresses", i,
                         format("`{}` is not an IP address, such as \"192.0.2.7\"", text));
    }
  }
  if (!outbound.Has("also_sign_as")) return;
  const std::string text = outbound.Text("also_sign_as");
  std::string_view name = text;
  if (name.ends_with('.')) name.remove_suffix(1);  // Zone files add a trailing dot.
  const std::optional<std::string> key = smtp::DomainKey(name);
  if (key && !key->starts_with('[') && !ParseIpAddress(text)) {
    settings->also_sign_as = *key;
  } else {
    outbound.Problem("also_sign_as",
                     format("`{}` is not a valid domain, such as \"example.com\"", text));
  }
}

void ReadPageLogin(const ConfigScope& root, const PolicyReadOptions& options,
                   std::optional<PageLoginSettings>* login) {
  if (!root.Has("page_login")) return;
  const ConfigScope scope = root.Nested("page_login");
  PageLoginSettings read{scope.RequiredText("user"),
                         RequiredSecret(scope, "password_secret", options)};
  if (read.user.contains(':')) {
    scope.Problem("user", "the user name must not contain a colon (HTTP Basic authentication)");
  }
  *login = std::move(read);
}

void ReadTlsExceptions(const ConfigScope& root, const PolicyReadOptions& options,
                       PolicySettings* settings) {
  constexpr absl::Duration kAheadMax = absl::Hours(366 * 24);
  for (int i = 0; i < root.CountOf("tls_exceptions"); ++i) {
    const ConfigScope scope = root.Nested("tls_exceptions", i);
    std::string name = scope.RequiredText("destination");
    if (name.size() > 1 && name.ends_with('.')) name.pop_back();  // DNS tools add a trailing dot.
    const std::optional<std::string> domain = smtp::DomainKey(name);
    if (!name.empty() && (!domain || domain->starts_with('[') || ParseIpAddress(name))) {
      scope.Problem("destination", format("`{}` is not a valid domain; an exception applies to a "
                                          "single domain, such as \"example.com\"",
                                          name));
    }
    const std::string text = scope.Text("until");
    const std::optional<absl::Time> until = ReadEnd(text);
    if (text.empty()) {
      scope.Problem("until",
                    "until is required: the last day of the exception, such as \"2027-01-31\"");
    } else if (!until) {
      scope.Problem("until", format("`{}` is not a valid date, such as \"2027-01-31\"", text));
    } else if (options.now && *until <= *options.now) {
      scope.Note(options.is_earlier ? ProblemKind::kWarning : ProblemKind::kMistake, "until", -1,
                 format("this exception expired after {}; set a later date, or remove it", text));
    } else if (options.now && *until > *options.now + kAheadMax) {
      scope.Problem("until", "until is more than a year ahead; an exception must be temporary");
    }
    if (!domain || !until) continue;
    if (!settings->tls_exceptions.emplace(*domain, *until).second) {
      scope.Problem("destination", format("two exceptions for `{}`; keep one", *domain));
    }
  }
}

void ReadClients(const ConfigScope& root, std::vector<ClientSettings>* clients) {
  std::set<std::string> names;
  for (int i = 0; i < root.CountOf("clients"); ++i) {
    const ConfigScope scope = root.Nested("clients", i);
    ClientSettings client;
    client.name = scope.RequiredText("name");
    if (!client.name.empty() && !IsPlainName(client.name)) {
      scope.Problem(
          "name",
          format("`{}` is not a valid name; expected 1 to 64 characters of a-z A-Z 0-9 - _ .",
                 client.name));
    } else if (!names.insert(client.name).second) {
      scope.Problem("name", format("two clients are called `{}`; keep one", client.name));
    }
    for (int j = 0; j < scope.CountOf("networks"); ++j) {
      const std::string text = scope.Text("networks", j);
      const std::optional<Network> network = Network::Parse(text);
      if (!network || network->PrefixLength() == 0 || network->CoversAllIpv4()) {
        scope.ProblemAt("networks", j,
                        format("`{}` is not a valid client network; expected \"192.0.2.0/24\", "
                               "\"2001:db8::/32\" or one address{}",
                               text, NetworkHint(text)));
      } else {
        client.networks.push_back(*network);
      }
    }
    if (scope.CountOf("networks") == 0) {
      scope.Problem("networks",
                    "networks is required: the addresses that the client connects from");
    }
    for (int j = 0; j < scope.CountOf("senders"); ++j) {
      const std::string text = scope.Text("senders", j);
      const std::optional<std::string> key = PolicySender(text);
      if (key) {
        client.senders.insert(*key);
      } else {
        scope.ProblemAt("senders", j,
                        format("`{}` is not a valid email address; expected \"news@example.com\", "
                               "or \"@example.com\" for a whole domain",
                               text));
      }
    }
    if (scope.CountOf("senders") == 0) {
      scope.Problem("senders",
                    "senders is required: the sender addresses that the client may use; to allow "
                    "any sender, list the client in trusted_networks instead");
    }
    ReadSendLimits(scope, &client.limits);
    clients->push_back(std::move(client));
  }
}

}  // namespace holdfast::node
