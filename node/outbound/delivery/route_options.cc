#include "node/outbound/delivery/route_options.h"

#include <utility>

#include "base/log.h"
#include "node/security/outbound_auth/login_name.h"
#include "node/security/outbound_auth/scram_login.h"

namespace holdfast::node {

smtp::TlsPolicy TlsPolicyOf(TlsPolicy policy) {
  switch (policy) {
    case TlsPolicy::kNone:
      return smtp::TlsPolicy::kNone;
    case TlsPolicy::kMay:
      return smtp::TlsPolicy::kMay;
    case TlsPolicy::kEncrypt:
      return smtp::TlsPolicy::kEncrypt;
    case TlsPolicy::kVerify:
      return smtp::TlsPolicy::kVerify;
  }
  return smtp::TlsPolicy::kMay;
}

bool DaneApplies(const RouteSettings& route) {
  const bool is_exception = route.tls_given && route.pattern != "*";
  return route.kind == NextHopKind::kMx && route.tls != TlsPolicy::kNone && !is_exception;
}

std::optional<smtp::Route> RouteOf(const RouteSettings& settings, const std::string& destination) {
  smtp::Route route;
  switch (settings.kind) {
    case NextHopKind::kMx: {
      std::optional<smtp::Route> direct =
          smtp::RouteByDestination(DomainOfDestination(destination));
      if (direct) direct->port = settings.port;
      if (direct) direct->is_trusting = !DaneApplies(settings);
      return direct;
    }
    case NextHopKind::kMxOf:
      route.kind = smtp::Route::Kind::kMx;
      break;
    case NextHopKind::kHost:
      route.kind = smtp::Route::Kind::kHost;
      break;
  }
  route.host = settings.host;
  route.port = settings.port;
  route.is_explicit = true;
  if (route.kind == smtp::Route::Kind::kHost) {
    if (const std::optional<smtp::IpAddress> address = smtp::IpAddress::Parse(settings.host)) {
      route.kind = smtp::Route::Kind::kAddress;
      route.address = *address;
      route.host.clear();
    }
  }
  return route;
}

bool IsRerouted(const PolicySnapshot& then, const PolicySnapshot& now,
                const std::string& destination, std::string_view sender) {
  return &then != &now && RouteOf(then.RouteFor(destination, sender), destination) !=
                              RouteOf(now.RouteFor(destination, sender), destination);
}

std::string IdentityOf(const RouteSettings& route) {
  std::string identity = route.ehlo_name;
  if (route.lmtp) identity += " by LMTP";
  if (route.implicit_tls) identity += " by TLS";
  if (!route.client_certificate.empty()) identity += " with " + route.client_certificate;
  if (route.login) identity += " as " + LoginName(route);
  return identity;
}

smtp::ClientCredentials CredentialsOf(const LoginSettings& login, const LoginSecret& secret) {
  const std::string& user = login.user_secret.empty() ? login.user : secret.user;
  if (login.oauth) return {.user = user, .password = "", .token = secret.value};
  smtp::ClientCredentials credentials{user, secret.value};
  credentials.scram = [user, password = secret.value](std::string_view mechanism) {
    return BeginScram(mechanism, user, password);
  };
  return credentials;
}

LoginAnswer LoginAnswerOf(const smtp::SessionFailure* failure) {
  if (failure == nullptr) return {};
  LoginAnswer answer{LoginEnd::kUnknown, failure->answer.ToString()};
  if (failure->phase != smtp::Phase::kAuth) return answer;
  // A closed connection or a connection limit says nothing about the credentials.
  if (failure->about == smtp::About::kHost || failure->about == smtp::About::kPace) return answer;
  const bool is_refusal = failure->answer.from_remote && failure->answer.code >= 500;
  answer.end = is_refusal ? LoginEnd::kRefused : LoginEnd::kImpossible;
  return answer;
}

smtp::MxPlanOptions MakeRouteOptions(const PolicySettings& policy, const AttemptSettings& attempts,
                                     const OwnHosts& own) {
  OwnHosts all = own;
  for (const std::string& name : policy.own_names) all.Add(name);
  for (const std::string& address : policy.own_addresses) all.Add(address);
  smtp::MxPlanOptions options;
  options.addresses_max = policy.addresses_per_attempt_max;
  options.use_ipv4 = attempts.use_ipv4;
  options.use_ipv6 = attempts.use_ipv6;
  options.own_names = std::move(all.names);
  options.own_addresses = std::move(all.addresses);
  options.own_listeners = std::move(all.listeners);
  return options;
}

void WarnOfLoop(const std::string& destination, const smtp::RouteFailure& failure) {
  if (!failure.leads_back) return;
  Log(LogLevel::kWarn, "route_leads_back",
      {{"destination", destination},
       {"reason", failure.text},
       {"advice", "correct the domain's MX records, or the policy's routes"}});
}

}  // namespace holdfast::node
