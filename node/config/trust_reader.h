// node/config/trust_reader.h
// The part of the policy reader for senders, clients and credentials. Only for policy_reader.cc.
// Threads: functions without state. Errors: problems at the field's position.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "node/config/config_reader.h"
#include "node/config/config_text.h"
#include "node/config/settings.h"

namespace holdfast::node {

// The port for implicit TLS (RFC 8314).
inline constexpr uint16_t kImplicitTlsPort = 465;

// The name of a secret that must exist. Empty: the field is invalid.
std::string RequiredSecret(const ConfigScope& scope, std::string_view field,
                           const PolicyReadOptions& options);
// `sender`, `login`, `ehlo_name` and `implicit_tls`, once the route's port and TLS are known.
void ReadRouteTrust(const ConfigScope& scope, const PolicyReadOptions& options,
                    RouteSettings* route);
// `public_addresses` and `also_sign_as` of `outbound`.
void ReadOutboundIdentity(const ConfigScope& outbound, PolicySettings* settings);
void ReadPageLogin(const ConfigScope& root, const PolicyReadOptions& options,
                   std::optional<PageLoginSettings>* login);
void ReadTlsExceptions(const ConfigScope& root, const PolicyReadOptions& options,
                       PolicySettings* settings);
void ReadClients(const ConfigScope& root, std::vector<ClientSettings>* clients);

}  // namespace holdfast::node
