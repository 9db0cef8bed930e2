#include "node/config/listener_reader.h"

#include <algorithm>
#include <optional>
#include <string>

#include "base/text.h"
#include "node/config/network_hint.h"
#include "proto/config.pb.h"
#include "smtp/protocol/address.h"
#include "smtp/protocol/ip_address.h"

namespace holdfast::node {
namespace {

void CheckOpenRelay(const ConfigScope& scope, const ListenerSettings& listener) {
  if (!listener.trusted || IsPrivate(*ParseIpAddress(listener.address.ip))) return;
  scope.Note(ProblemKind::kLateMistake, "roles", -1,
             format("any client that reaches {} may relay to any domain, which makes an open "
                    "relay; remove TRUSTED and list your clients in the policy's trusted_networks, "
                    "or listen on a private address",
                    listener.address.ToString()));
}

// SMTP AUTH requires TLS, so most clients cannot use a submission-only port without it.
void CheckAuthHasTls(const ConfigScope& scope, const ListenerSettings& listener) {
  const bool only_submission = listener.submission && !listener.mx && !listener.trusted;
  const bool is_usable = listener.tls != ListenerTls::kNone ||
                         !listener.plaintext_auth_from.empty() ||
                         (listener.address.IsLoopback() && !listener.ignore_trusted_networks);
  if (!only_submission || is_usable) return;
  scope.Note(
      ProblemKind::kWarning, "roles", -1,
      format("SMTP AUTH requires TLS, which {} does not have, so {} can send there; add tls {{ "
             "certificate_file key_file }}",
             listener.address.ToString(),
             listener.ignore_trusted_networks ? "no client" : "only clients in trusted networks"));
}

void ReadRoles(const ConfigScope& scope, ListenerSettings* listener) {
  const int count = scope.CountOf("roles");
  if (count == 0) return;
  listener->mx = listener->submission = listener->trusted = false;
  for (int i = 0; i < count; ++i) {
    const std::optional<int> role = scope.Enumerator("roles", i);
    if (role == config::MX) listener->mx = true;
    if (role == config::SUBMISSION) listener->submission = true;
    if (role == config::TRUSTED) listener->trusted = true;
  }
}

void ReadPlaintextAuth(const ConfigScope& scope, ListenerSettings* listener) {
  constexpr std::string_view kField = "plaintext_auth_from";
  std::vector<Network>& networks = listener->plaintext_auth_from;
  for (int i = 0; i < scope.CountOf(kField); ++i) {
    const std::string text = scope.Text(kField, i);
    if (const auto network = Network::Parse(text); network && smtp::IpNetwork::Parse(text)) {
      networks.push_back(*network);
    } else {
      scope.ProblemAt(
          kField, i,
          format("`{}` is not a valid network; expected \"192.0.2.0/24\" or one address{}", text,
                 NetworkHint(text)));
    }
  }
  if (networks.empty()) return;
  if (!listener->submission) scope.ProblemAt(kField, 0, "SMTP AUTH needs the role SUBMISSION");
  constexpr double kShareMax = 0.25;
  if (std::max(CoveredShare(networks, *Network::Parse("0.0.0.0/0")),
               CoveredShare(networks, *Network::Parse("2000::/3"))) >= kShareMax) {
    scope.ProblemAt(kField, 0,
                    "this would let passwords cross the Internet unencrypted; list the networks of "
                    "the devices that have no TLS");
  }
}

void ReadDisabledMechanisms(const ConfigScope& scope, ListenerSettings* listener) {
  constexpr std::string_view kField = "disabled_auth_mechanisms";
  for (int i = 0; i < scope.CountOf(kField); ++i) {
    const std::string text = scope.Text(kField, i);
    const auto* const known =
        std::find_if(kAuthMechanisms.begin(), kAuthMechanisms.end(),
                     [&text](std::string_view name) { return smtp::EqualsIgnoreCase(name, text); });
    if (known != kAuthMechanisms.end()) {
      listener->disabled_auth_mechanisms.emplace(*known);
    } else {
      scope.ProblemAt(kField, i,
                      format("`{}` is not a supported SASL mechanism; expected one of {}", text,
                             fmt::join(kAuthMechanisms, ", ")));
    }
  }
}

}  // namespace

void ReadListenerAccess(const ConfigScope& scope, ListenerSettings* listener) {
  ReadRoles(scope, listener);
  ReadDisabledMechanisms(scope, listener);
  ReadPlaintextAuth(scope, listener);
  scope.ReadFlag("allow_legacy_tls", &listener->allows_legacy_tls);
  scope.ReadFlag("ignore_trusted_networks", &listener->ignore_trusted_networks);
  if (listener->ignore_trusted_networks && listener->trusted) {
    scope.Problem("ignore_trusted_networks",
                  "ignore_trusted_networks cannot be combined with the role TRUSTED, which lets "
                  "every client relay; remove one of them");
  }
}

std::vector<Network> ReadProxyFrom(const ConfigScope& scope, std::string_view field) {
  std::vector<Network> proxies;
  for (int i = 0; i < scope.CountOf(field); ++i) {
    const std::string text = scope.Text(field, i);
    const std::optional<Network> network = Network::Parse(text);
    if (!network || !smtp::IpNetwork::Parse(text)) {
      scope.ProblemAt(field, i,
                      format("`{}` is not a valid address or network; expected the load balancer's "
                             "address, such as \"10.0.0.5\" or \"10.0.0.0/28\"",
                             text));
    } else if (network->CoversAllIpv4() || network->PrefixLength() == 0) {
      scope.ProblemAt(field, i,
                      format("`{}` would let any host claim any client address; specify the load "
                             "balancer's address",
                             text));
    } else {
      proxies.push_back(*network);
    }
  }
  return proxies;
}

void ReadListenerProxies(const ConfigScope& scope, ListenerSettings* listener) {
  listener->proxy_from = ReadProxyFrom(scope);
  if (listener->proxy_from.empty() || !listener->trusted) return;
  scope.Problem("roles",
                "any client of the load balancer could relay to any domain; remove TRUSTED and "
                "list the clients' own addresses in the policy's trusted_networks");
}

void CheckListenerAccess(const ConfigScope& scope, const ListenerSettings& listener) {
  CheckOpenRelay(scope, listener);
  CheckAuthHasTls(scope, listener);
  if (listener.allows_legacy_tls && listener.tls == ListenerTls::kNone)
    scope.Note(ProblemKind::kWarning, "allow_legacy_tls", -1,
               "this has no effect on a listener without TLS");
}

}  // namespace holdfast::node
