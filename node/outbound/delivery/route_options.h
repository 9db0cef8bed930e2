// node/outbound/delivery/route_options.h
// Derives the options of an attempt's host plan (smtp/dns/mx_plan.h) from the policy, the node file
// and the cluster's own names.
// Threads: functions of their arguments.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "node/config/settings.h"
#include "node/outbound/delivery/own_hosts.h"
#include "node/replication/control/policy.h"
#include "node/security/outbound_auth/provider_auth_gate.h"
#include "smtp/client/client_core.h"
#include "smtp/dns/mx_plan.h"
#include "smtp/dns/next_hop.h"

namespace holdfast::node {

// The destination's route under this rule. nullopt for an invalid address literal.
std::optional<smtp::Route> RouteOf(const RouteSettings& settings, const std::string& destination);
// Whether the two policies route this sender's mail for the destination differently.
bool IsRerouted(const PolicySnapshot& then, const PolicySnapshot& now,
                const std::string& destination, std::string_view sender);
// What must be equal, besides the host and its TLS policy, for a connection to serve this route.
std::string IdentityOf(const RouteSettings& route);
smtp::TlsPolicy TlsPolicyOf(TlsPolicy policy);
// Whether DANE applies. It does not if the route names the next hop, or sets its own `tls` for the
// destination. For MTA-STS see sts_enforcement.h.
bool DaneApplies(const RouteSettings& route);
// `secret`: the password, or the token.
smtp::ClientCredentials CredentialsOf(const LoginSettings& login, const LoginSecret& secret);

// The result of SMTP AUTH and the server's reply. `failure` is nullptr if a session was
// established.
struct LoginAnswer {
  LoginEnd end = LoginEnd::kAccepted;
  std::string text;
};
LoginAnswer LoginAnswerOf(const smtp::SessionFailure* failure);

smtp::MxPlanOptions MakeRouteOptions(const PolicySettings& policy, const AttemptSettings& attempts,
                                     const OwnHosts& own);

// Logs a warning if the failure is a mail loop, which needs an operator.
void WarnOfLoop(const std::string& destination, const smtp::RouteFailure& failure);

}  // namespace holdfast::node
