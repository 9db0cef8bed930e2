// node/config/listener_reader.h
// Reads the fields of a listener that decide which clients may use it. Only for node_reader.cc.
// Threads: stateless functions. Errors: noted as problems at the field's position.
#pragma once

#include <vector>

#include "node/config/config_text.h"
#include "node/config/settings.h"

namespace holdfast::node {

// `roles`, `ignore_trusted_networks`, and the settings of SMTP AUTH and for old devices.
void ReadListenerAccess(const ConfigScope& scope, ListenerSettings* listener);
// The load balancers in `proxy_from`, of a listener or of the HTTP API.
std::vector<Network> ReadProxyFrom(const ConfigScope& scope, std::string_view field = "proxy_from");
// `proxy_from`. Call it after ReadListenerAccess().
void ReadListenerProxies(const ConfigScope& scope, ListenerSettings* listener);
// Notes an open relay, and a submission port that clients cannot use. `listener` is complete.
void CheckListenerAccess(const ConfigScope& scope, const ListenerSettings& listener);

}  // namespace holdfast::node
