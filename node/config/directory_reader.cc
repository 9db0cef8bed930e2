#include "node/config/directory_reader.h"

#include <absl/strings/numbers.h>

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "base/ascii.h"
#include "base/text.h"
#include "node/config/access_reader.h"
#include "node/config/config_values.h"
#include "node/config/trust_reader.h"
#include "node/config/written_names.h"
#include "smtp/protocol/address.h"

namespace holdfast::node {
namespace {

constexpr int kDirectoriesMax = 8;
constexpr int kDirectoryServersMax = 8;
constexpr int kDirectoryAttributesMax = 32;

std::optional<DirectoryServer> ParseDirectoryUrl(std::string_view written) {
  const std::string lower = smtp::ToLowerAscii(Trimmed(written));
  DirectoryServer server;
  server.implicit_tls = lower.starts_with("ldaps://");
  if (!server.implicit_tls && !lower.starts_with("ldap://")) return std::nullopt;
  const std::string_view scheme = server.implicit_tls ? "ldaps://" : "ldap://";
  std::string_view host = std::string_view(lower).substr(scheme.size());
  if (host.ends_with('/')) host.remove_suffix(1);
  uint32_t port = server.implicit_tls ? 636 : 389;
  if (const size_t colon = host.rfind(':'); colon != std::string::npos && !host.ends_with(']')) {
    if (!absl::SimpleAtoi(ToAbsl(host.substr(colon + 1)), &port)) return std::nullopt;
    host = host.substr(0, colon);
  }
  const bool has_brackets = host.starts_with('[') && host.ends_with(']');
  server.host = has_brackets ? host.substr(1, host.size() - 2) : host;
  if (has_brackets != (server.host.contains(':'))) return std::nullopt;
  if (!ParseIpAddress(server.host))
    server.host = has_brackets ? "" : WrittenDomain(server.host).value_or("");
  if (server.host.empty() || port == 0 || port > UINT16_MAX) return std::nullopt;
  server.port = static_cast<uint16_t>(port);
  server.url = format("{}{}:{}", scheme, has_brackets ? host : server.host, port);
  return server;
}

std::string ReadDistinguishedName(const ConfigScope& scope, std::string_view field) {
  std::string name(Trimmed(scope.RequiredText(field)));
  if (!name.empty() && !name.contains('=')) {
    scope.Problem(field,
                  format("`{}` is not a distinguished name, such as \"dc=example,dc=com\"", name));
  }
  return name;
}

// libldap checks the rest of the grammar.
std::string ReadDirectoryFilter(const ConfigScope& scope) {
  std::string filter(Trimmed(scope.RequiredText("filter")));
  if (!filter.starts_with('(')) filter = format("({})", filter);
  int depth = 0;
  bool is_balanced = true;
  for (size_t i = 0; i < filter.size(); ++i) {
    depth += static_cast<int>(filter[i] == '(') - static_cast<int>(filter[i] == ')');
    is_balanced = is_balanced && (depth == 0) == (i + 1 == filter.size());
  }
  if (!is_balanced) {
    scope.Problem("filter",
                  "its parentheses do not match; combine conditions as in "
                  "\"(&(objectClass=person)(mail=*))\"");
  }
  for (const char* const placeholder : {"%s", "%u", "%d", "%n", "%{"}) {
    if (!filter.contains(placeholder)) continue;
    scope.Problem("filter", format("`{}` is not replaced, because all entries are read at once; "
                                   "write `*` instead",
                                   placeholder));
  }
  return filter;
}

std::string ReadAttributeName(const ConfigScope& scope, std::string_view field, int index = -1) {
  std::string name = smtp::ToLowerAscii(Trimmed(scope.Text(field, index)));
  if (name.empty() || !absl::ascii_isalpha(static_cast<unsigned char>(name.front())) ||
      name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-;=") != std::string::npos) {
    scope.ProblemAt(field, index, "expected the name of one attribute, such as \"mail\"");
  }
  return name;
}

DirectorySearch ReadDirectorySearch(const ConfigScope& scope, const std::string& base) {
  DirectorySearch search;
  search.base = scope.Has("base") ? ReadDistinguishedName(scope, "base") : base;
  search.filter = ReadDirectoryFilter(scope);
  for (int i = 0; i < scope.CountOf("attributes"); ++i) {
    if (i == kDirectoryAttributesMax)
      scope.ProblemAt("attributes", i, format("at most {} are allowed", kDirectoryAttributesMax));
    search.attributes.push_back(ReadAttributeName(scope, "attributes", i));
  }
  return search;
}

// The names of directories, by domain.
using DirectoryOwners = std::map<std::string, std::string>;

DirectorySearch ReadListSearch(const ConfigScope& scope, const std::string& base,
                               const std::string& directory, DirectoryOwners* owners) {
  DirectorySearch search = ReadDirectorySearch(scope, base);
  if (scope.CountOf("domains") == 0)
    scope.Problem("domains", "`domains` is required: the hosted domains whose lists are replaced");
  for (int i = 0; i < scope.CountOf("domains"); ++i) {
    const std::string text = scope.Text("domains", i);
    const std::string domain = WrittenDomain(text).value_or("[");
    if (domain.starts_with('[')) {
      scope.ProblemAt("domains", i, format("`{}` is not a valid domain", text));
    } else if (const std::string& owner = owners->emplace(domain, directory).first->second;
               owner != directory) {
      scope.ProblemAt("domains", i,
                      format("this list of {} already comes from directory `{}`", domain, owner));
    }
    search.domains.insert(domain);
  }
  return search;
}

DirectorySettings ReadDirectoryAccess(const ConfigScope& scope, const PolicyReadOptions& options) {
  DirectorySettings directory;
  directory.name = ReadPlainName(scope);
  const int urls = scope.CountOf("urls");
  if (urls == 0 || urls > kDirectoryServersMax)
    scope.Problem("name", format("a directory needs 1 to {} `urls`", kDirectoryServersMax));
  for (int i = 0; i < urls; ++i) {
    std::optional<DirectoryServer> server = ParseDirectoryUrl(scope.Text("urls", i));
    if (server) {
      directory.servers.push_back(*std::move(server));
    } else {
      // Not quoted, because it may contain a password.
      scope.ProblemAt("urls", i,
                      "expected one URL with nothing but a host and an optional port, such as "
                      "\"ldaps://dc1.example.com\" or \"ldap://192.0.2.1:389\"");
    }
  }
  if (scope.Has("bind_dn") || scope.Has("password_secret")) {
    // Active Directory also takes "relay@example.com".
    directory.bind_dn = Trimmed(scope.RequiredText("bind_dn"));
    directory.password_secret = RequiredSecret(scope, "password_secret", options);
  }
  scope.ReadText("authority_file", &directory.authority_file);
  if (scope.Has("authority_file") && !directory.authority_file.starts_with('/'))
    scope.Problem("authority_file", "expected the absolute path of a PEM file");
  scope.ReadDuration("interval", &directory.interval, {absl::Seconds(1), absl::Hours(24)});
  return directory;
}

}  // namespace

std::vector<DirectorySettings> ReadDirectories(const ConfigScope& root,
                                               const PolicyReadOptions& options) {
  std::vector<DirectorySettings> all;
  DirectoryOwners of_recipients;
  DirectoryOwners of_aliases;
  for (int i = 0; i < root.CountOf("directories"); ++i) {
    if (i == kDirectoriesMax)
      root.ProblemAt("directories", i, format("at most {} are allowed", kDirectoriesMax));
    const ConfigScope scope = root.Nested("directories", i);
    DirectorySettings one = ReadDirectoryAccess(scope, options);
    if (!one.name.empty() && std::ranges::contains(all, one.name, &DirectorySettings::name))
      scope.Problem("name", format("two directories are called `{}`; rename one", one.name));
    const std::string base = ReadDistinguishedName(scope, "base");
    if (scope.Has("recipients"))
      one.recipients = ReadListSearch(scope.Nested("recipients"), base, one.name, &of_recipients);
    if (scope.Has("aliases")) {
      const ConfigScope aliases = scope.Nested("aliases");
      one.aliases = ReadListSearch(aliases, base, one.name, &of_aliases);
      if (!aliases.RequiredText("target_attribute").empty())
        one.aliases->other_attribute = ReadAttributeName(aliases, "target_attribute");
    }
    if (scope.Has("users")) {
      const ConfigScope users = scope.Nested("users");
      one.users = ReadDirectorySearch(users, base);
      one.users->other_attribute =
          users.Has("name_attribute") ? ReadAttributeName(users, "name_attribute") : "uid";
    }
    if (!one.recipients && !one.aliases && !one.users)
      scope.Problem("name", "a directory needs a block `recipients`, `aliases` or `users`");
    all.push_back(std::move(one));
  }
  return all;
}

}  // namespace holdfast::node
