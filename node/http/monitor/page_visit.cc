#include "node/http/monitor/page_visit.h"

#include <algorithm>
#include <optional>

#include "base/ascii.h"
#include "base/text.h"

namespace holdfast::node {
namespace {

// Only names that need no DNS lookup.
bool NamesThisMachine(std::string_view authority, const PageVisit& visit) {
  const std::string host = absl::AsciiStrToLower(ToAbsl(HostOfAuthority(authority)));
  if (host == "localhost" || host.ends_with(".localhost")) return true;
  const std::optional<smtp::IpAddress> address = smtp::IpAddress::Parse(host);
  return address && (address->IsLoopback() || *address == visit.server.address);
}

}  // namespace

PageVisit VisitOf(const HttpHead& head, const ApiRequest& request) {
  PageVisit visit;
  visit.client = {request.client.address, request.client.port};
  visit.unnamed = request.client.unnamed;
  visit.server = request.client.listener;
  visit.host = request.Header("host").value_or("");
  visit.referer = request.Header("referer").value_or("");
  visit.authorization = head.authorization;
  // Many proxies speak HTTP/1.0 to the server behind them, and browsers don't.
  visit.proxied = head.is_http_1_0;
  for (const ApiField& field : request.headers) {
    visit.proxied |= field.name == "forwarded" || field.name == "via" ||
                     field.name == "x-real-ip" || field.name.starts_with("x-forwarded-");
    if (field.name != "x-forwarded-for") continue;
    visit.forwarded_for = Trimmed(std::string_view(field.value).substr(field.value.rfind(',') + 1));
  }
  return visit;
}

std::string_view HostOfAuthority(std::string_view authority) {
  if (authority.starts_with('[')) {
    return authority.substr(1, std::min(authority.find(']'), authority.size()) - 1);
  }
  return authority.substr(0, authority.find(':'));
}

std::string_view AuthorityOfUrl(std::string_view url) {
  const size_t begin = url.find("://");
  if (begin == std::string_view::npos) return url;
  url.remove_prefix(begin + 3);
  return url.substr(0, url.find_first_of("/?#"));
}

std::optional<smtp::IpAddress> ClientOf(const PageVisit& visit, bool from_listed_proxy) {
  if (visit.unnamed) return std::nullopt;
  if (!from_listed_proxy && !(FromThisMachine(visit) && visit.proxied)) return visit.client.address;
  if (const auto address = smtp::IpAddress::Parse(visit.forwarded_for)) return address;
  const std::optional<smtp::Endpoint> with_port = smtp::Endpoint::Parse(visit.forwarded_for);
  return with_port ? std::optional(with_port->address) : std::nullopt;
}

bool FromThisMachine(const PageVisit& visit) {
  // A tunnel that ends here comes from the address that it goes to.
  return visit.client.address.IsLoopback() || visit.client.address == visit.server.address;
}

bool IsLocal(const PageVisit& visit) {
  return FromThisMachine(visit) && !visit.proxied && !visit.at_console &&
         (visit.host.empty() || NamesThisMachine(visit.host, visit)) &&
         (visit.referer.empty() || NamesThisMachine(AuthorityOfUrl(visit.referer), visit));
}

std::string AccessAdvice(const PageVisit& visit) {
  if (visit.at_console) {
    return "The dashboard shows mail addresses, and has no login yet. Store a password:\n"
           "  holdfast secret set page\n"
           "Then add this line with `holdfast policy edit`:\n"
           "  page_login { user: \"ops\" password_secret: \"page\" }\n";
  }
  const std::string server = visit.server.ToString();
  const bool known = !visit.server.address.IsLoopback();
  return format(
      "The dashboard shows mail addresses. Without a login it is available only on the node "
      "itself:\n"
      "  http://{0}/\n"
      "From another machine, start an SSH tunnel and open http://127.0.0.1:7080/ there:\n"
      "  ssh -N -L 7080:{0} {1}\n"
      "To allow remote logins, set `page_login` in the cluster's policy.\n",
      server, known ? visit.server.address.ToString() : "NODE");
}

}  // namespace holdfast::node
