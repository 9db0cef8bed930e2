#include "ops/cli/postfix/postfix_servers.h"

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "node/config/network_address.h"

namespace holdfast::cli {
namespace {

std::vector<std::string> AddressesInHosts(const PostfixContext& context, const std::string& name) {
  std::vector<std::string> addresses;
  const std::string hosts =
      context.read_other("/etc/hosts", SavedFormat::kCommentTails).value_or("");
  for (const PostfixEntry& line : ReadPostfixTable(hosts, "")) {
    const std::vector<std::string> names =
        SplitPostfixList(LowerAscii(line.value.substr(0, line.value.find('#'))));
    if (node::ParseIpAddress(line.name) && std::count(names.begin(), names.end(), name) > 0) {
      addresses.push_back(line.name);
    }
  }
  return addresses;
}

std::vector<std::string> AddressesOfHost(const PostfixContext& context, std::string host,
                                         const PostfixEntry& at) {
  std::erase_if(host, [](char c) { return c == '[' || c == ']'; });
  std::vector<std::string> addresses;
  if (host == "all" || host.empty()) {
    addresses = {"0.0.0.0", "::"};
  } else if (host == "loopback-only" || host == "localhost") {
    addresses = {"127.0.0.1", "::1"};
  } else if (node::ParseIpAddress(host)) {
    addresses = {host};
  } else {
    addresses = AddressesInHosts(context, host);
  }
  if (addresses.empty()) {
    context.notes.NotPossible(at, format("the address of `{}` is not in /etc/hosts, so nothing "
                                         "listens there: add `listeners` with that address",
                                         host));
  }
  std::erase_if(addresses, [&](const std::string& address) {
    return !PostfixUsesFamily(context.settings, IsIpv4Text(address));
  });
  return addresses;
}

// postscreen hands its connections to an smtpd service of the type `pass`.
std::vector<PostfixEntry> OverridesOfServer(const PostfixContext& context,
                                            const PostfixService& service) {
  std::vector<PostfixEntry> overrides = service.overrides;
  if (service.command != "postscreen") return overrides;
  std::erase_if(overrides, [](const auto& own) { return !own.name.starts_with("postscreen_"); });
  const std::string next = context.settings.With(service.overrides).Value("smtpd_service_name");
  for (const PostfixService& other : context.services) {
    if (other.type != "pass" || other.name != next) continue;
    overrides.insert(overrides.end(), other.overrides.begin(), other.overrides.end());
  }
  return overrides;
}

void AddServer(const PostfixContext& context, const PostfixService& service,
               const std::vector<std::string>& interfaces, std::vector<PostfixServer>* servers) {
  const PostfixEntry at{service.name, "", service.line == 0 ? "default" : "master.cf",
                        service.line};
  if (service.command != "smtpd" && service.command != "postscreen") {
    return context.notes.NotPossible(
        at, format("`{}` is not an SMTP server, so it gets no listener", service.command));
  }
  for (const std::string& word :
       {std::string("inet"), service.name + "/inet", service.name + ".inet"}) {
    if (!context.settings.Lists("master_service_disable", word)) continue;
    return context.notes.NoMeaning(at, "master_service_disable turns it off");
  }
  const std::vector<PostfixEntry> overrides = OverridesOfServer(context, service);
  PostfixServer server{at, context.settings.With(overrides), overrides, interfaces,
                       PostfixPort(service.name)};
  if (const size_t colon = service.name.rfind(':'); colon != std::string::npos) {
    server.port = PostfixPort(service.name.substr(colon + 1));
    server.addresses = AddressesOfHost(context, LowerAscii(service.name.substr(0, colon)), at);
    const bool is_filter_back =
        std::any_of(server.addresses.begin(), server.addresses.end(), IsLoopbackText) &&
        server.port != "25" && server.settings.Value("content_filter").empty() &&
        !context.settings.Value("content_filter").empty();
    if (is_filter_back) {
      constexpr std::string_view kWhy = "this is the reinjection port of a content filter";
      for (const PostfixEntry& own : overrides) context.notes.NoMeaning(own, kWhy);
      return context.notes.NoMeaning(at, kWhy);
    }
  }
  server.implicit_tls = server.settings.IsOn("smtpd_tls_wrappermode");
  servers->push_back(std::move(server));
}

}  // namespace

void TellPostfixOverride(const PostfixContext& context, const std::vector<PostfixServer>& servers,
                         std::string_view word) {
  const auto tell = [&](const PostfixSettings& settings) {
    if (!settings.Lists("receive_override_options", word)) return;
    context.notes.NotPossible(settings.At("receive_override_options"),
                              format("rules apply on every listener, despite {}", word));
  };
  tell(context.settings);
  for (const PostfixServer& server : servers) tell(server.settings);
}

bool IsIpv4Text(std::string_view address) { return !address.contains(':'); }

bool IsLoopbackText(std::string_view address) {
  const auto bytes = node::ParseIpAddress(address);
  return bytes && node::IsLoopback(*bytes);
}

bool IsWildcardText(std::string_view address) { return address == "0.0.0.0" || address == "::"; }

bool PostfixUsesFamily(const PostfixSettings& settings, bool ipv4) {
  return settings.Lists("inet_protocols", "all") ||
         settings.Lists("inet_protocols", ipv4 ? "ipv4" : "ipv6");
}

std::vector<std::string> PostfixInterfaces(const PostfixContext& context) {
  context.Take("inet_interfaces");
  context.Take("inet_protocols");
  const PostfixEntry at = context.settings.At("inet_interfaces");
  std::vector<std::string> all;
  for (const std::string& word :
       SplitPostfixList(LowerAscii(context.settings.Value("inet_interfaces")))) {
    for (const std::string& address : AddressesOfHost(context, word, at)) {
      if (std::count(all.begin(), all.end(), address) == 0) all.push_back(address);
    }
  }
  return all;
}

std::vector<PostfixServer> ReadPostfixServers(const PostfixContext& context) {
  const std::vector<std::string> interfaces = PostfixInterfaces(context);
  std::vector<PostfixServer> servers;
  for (const PostfixService& service : context.services) {
    if (service.type == "inet") AddServer(context, service, interfaces, &servers);
  }
  if (context.services.empty()) {
    AddServer(context, {"25", "inet", "smtpd", {}, 0}, interfaces, &servers);
  }
  return servers;
}

}  // namespace holdfast::cli
