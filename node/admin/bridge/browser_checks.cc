#include "node/admin/bridge/browser_checks.h"

#include <algorithm>
#include <string_view>

#include "base/ascii.h"
#include "node/http/monitor/page_visit.h"
#include "node/security/auth/users.h"
#include "smtp/protocol/address.h"

namespace holdfast::node {
namespace {

constexpr std::string_view kBearerScheme = "Bearer ";

// As a browser writes it: in lower case, and without the default port (RFC 6454 section 6.2).
std::string OriginOf(std::string_view url) {
  std::string origin =
      smtp::ToLowerAscii(format("{}://{}", url.substr(0, url.find(':')), AuthorityOfUrl(url)));
  const std::string_view port = origin.starts_with("https:") ? ":443" : ":80";
  if (origin.ends_with(port)) origin.erase(origin.size() - port.size());
  return origin;
}

absl::Status CheckHost(const WebSite& site, std::string_view authority) {
  const std::string_view host = HostOfAuthority(authority);
  const auto is = [host](std::string_view name) {
    return !name.empty() && smtp::EqualsIgnoreCase(host, name);
  };
  if (smtp::IpAddress::Parse(host) || is("localhost") || is(site.hostname) ||
      is(HostOfAuthority(AuthorityOfUrl(site.url))) ||
      (site.is_shared_name && site.is_shared_name(smtp::ToLowerAscii(host)))) {
    return absl::OkStatus();
  }
  return MakeStatus(absl::StatusCode::kPermissionDenied,
                    "`{}` is not a name of this console; set console.url to the "
                    "URL that you open",
                    host);
}

absl::Status CheckOrigin(const WebSite& site, const HttpHead& head, const ApiRequest& request) {
  const std::optional<std::string_view> origin = request.Header("origin");
  if (!origin || !request.Header("connect-protocol-version")) {
    return absl::PermissionDeniedError(
        "a call needs `Authorization: Bearer TOKEN` (see `holdfast admin token`), or a browser's "
        "Origin and `Connect-Protocol-Version: 1`");
  }
  if (!site.url.empty() && *origin == OriginOf(site.url)) return absl::OkStatus();
  // A plain connection may come from a proxy that has removed TLS. If `url` says so, the same name
  // without TLS is a foreign site.
  const std::string secure = OriginOf("https://" + head.host);
  const bool needs_tls = request.client.tls.active || secure == OriginOf(site.url);
  if (*origin == secure || (!needs_tls && *origin == OriginOf("http://" + head.host))) {
    return absl::OkStatus();
  }
  return MakeStatus(
      absl::StatusCode::kPermissionDenied,
      "the origin `{}` is not that of this console; behind a proxy, pass the Host field "
      "with its port, or set console.url",
      *origin);
}

}  // namespace

WebSite WebSite::Of(const NodeSettings& settings, bool is_console) {
  const ConsoleSettings console = settings.console.value_or(ConsoleSettings());
  WebSite site{is_console, settings.hostname, console.url, console.forwarded_from};
  if (console.sso) std::ranges::copy(console.sso->proxies, std::back_inserter(site.http_proxies));
  return site;
}

absl::StatusOr<WebRequest> CheckWebRequest(const WebSite& site, const HttpHead& head,
                                           const ApiRequest& request) {
  const PageVisit visit = VisitOf(head, request);
  // The console's listener has TLS, or is on loopback.
  if (!site.is_console && !FromThisMachine(visit)) {
    return absl::UnauthenticatedError(
        "http_address has no TLS, and accepts logins only from the node itself; use an SSH tunnel, "
        "or the address of `console`");
  }
  HOLDFAST_RETURN_IF_ERROR(CheckHost(site, head.host));
  WebRequest web;
  web.peer = request.client.address;
  web.client = ClientOf(visit, std::ranges::any_of(site.http_proxies, [&web](const Network& proxy) {
                          return Covers(proxy, web.peer);
                        }));
  web.at_console = site.is_console;
  web.is_https =
      request.client.tls.active || request.Header("origin").value_or("").starts_with("https:");
  const std::string_view authorization = head.authorization;
  if (smtp::EqualsIgnoreCase(authorization.substr(0, kBearerScheme.size()), kBearerScheme)) {
    web.bearer_token = Trimmed(authorization.substr(kBearerScheme.size()));
    return web;
  }
  HOLDFAST_RETURN_IF_ERROR(CheckOrigin(site, head, request));
  for (const ApiField& field : request.headers) web.headers.emplace(field.name, field.value);
  return web;
}

}  // namespace holdfast::node
