#include "node/admin/accounts/console_links.h"

#include <optional>

#include "base/text.h"
#include "smtp/protocol/ip_address.h"

namespace holdfast::node {
namespace {

// The URL for a browser on the node's machine. Empty for "off".
std::string LocalConsoleUrl(std::string_view address) {
  const size_t colon = address.rfind(':');
  const std::optional<smtp::IpAddress> ip = smtp::IpAddress::Parse(address.substr(0, colon));
  if (!ip) return "";
  std::string host = ip->is_v4() ? ip->ToString() : format("[{}]", ip->ToString());
  if (ip->IsUnspecified()) host = ip->is_v4() ? "127.0.0.1" : "[::1]";
  return format("http://{}{}/", host, address.substr(colon));
}

}  // namespace

admin::ConsoleLink MakeConsoleLink(const ConsoleAddresses& addresses, std::string_view page,
                                   const std::string& token, absl::Time expires) {
  admin::ConsoleLink link;
  link.set_token(token);
  link.mutable_expires()->set_seconds(absl::ToUnixSeconds(expires));
  link.set_hostname(addresses.hostname);
  std::string url = addresses.console_url;
  if (url.empty()) url = LocalConsoleUrl(addresses.http_address);
  if (url.empty()) return link;
  if (!url.ends_with('/')) url += '/';
  link.set_url(format("{}#/{}/{}", url, page, token));
  // Without TLS, nobody can log in from another machine.
  if (constexpr std::string_view kPlain = "http://"; url.starts_with(kPlain)) {
    url.erase(0, kPlain.size());
    link.set_loopback_address(url.substr(0, url.find('/')));
  }
  return link;
}

}  // namespace holdfast::node
