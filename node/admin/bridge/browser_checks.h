// node/admin/bridge/browser_checks.h
// The checks of an admin call over HTTP that do not depend on its caller: against eavesdropping,
// DNS rebinding and cross-site request forgery.
// Threads: pure.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "base/status.h"
#include "node/admin/core/web_call.h"
#include "node/config/node_settings.h"
#include "node/http/api_server/http_parser.h"

namespace holdfast::node {

// A listener that serves admin calls.
struct WebSite {
  static WebSite Of(const NodeSettings& settings, bool is_console);

  bool is_console = false;  // False: http_address.
  std::string hostname;
  std::string url;  // console.url, or empty.
  std::vector<Network> http_proxies;
  // Whether all nodes share this lower-case name. May be empty.
  std::function<bool(const std::string&)> is_shared_name = {};
};

// kUnauthenticated: plain HTTP from another machine. kPermissionDenied: a foreign Host, or, without
// a bearer token, a foreign Origin or no Connect-Protocol-Version.
absl::StatusOr<WebRequest> CheckWebRequest(const WebSite& site, const HttpHead& head,
                                           const ApiRequest& request);

}  // namespace holdfast::node
