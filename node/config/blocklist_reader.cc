#include "node/config/blocklist_reader.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/text.h"
#include "node/config/blocklist_settings.h"
#include "node/config/config_values.h"
#include "node/config/trust_reader.h"

namespace holdfast::node {
namespace {

constexpr int kBlocklistsMax = 16;
// A name has at most 253 characters, of which an IPv6 address takes 64.
constexpr size_t kBlocklistZoneBytesMax = 189;

std::string ExemptRecipientKey(const smtp::Path& to) {
  return format("{}@{}", smtp::ToLowerAscii(smtp::UnquoteLocalPart(to.local_part)), to.domain_key);
}

std::optional<Blocklist::CodeRange> ParseCodeRange(std::string_view text) {
  const size_t dash = text.find('-');
  const std::optional<smtp::IpAddress> first = smtp::IpAddress::Parse(text.substr(0, dash));
  if (!first || !first->is_v4() || !first->IsLoopback()) return std::nullopt;
  if (dash == std::string_view::npos) return Blocklist::CodeRange{*first, *first};
  const std::optional<smtp::IpAddress> last = smtp::IpAddress::Parse(
      format("{}.{}", text.substr(0, text.rfind('.', dash)), text.substr(dash + 1)));
  if (!last || !last->is_v4() || *last < *first) return std::nullopt;
  return Blocklist::CodeRange{*first, *last};
}

void ReadBlocklistCodes(const ConfigScope& scope, Blocklist* list) {
  const smtp::IpAddress lowest = smtp::IpAddress::V4({127, 0, 0, 2});
  if (scope.CountOf("codes") == 0) {
    list->codes.push_back({lowest, smtp::IpAddress::V4({127, 0, 0, 255})});
  }
  for (int i = 0; i < scope.CountOf("codes"); ++i) {
    const std::string text = scope.Text("codes", i);
    const std::optional<Blocklist::CodeRange> range = ParseCodeRange(text);
    if (!range) {
      scope.ProblemAt("codes", i,
                      format("`{}` is not a valid blocklist code; expected \"127.0.0.2\" or "
                             "\"127.0.0.2-11\"",
                             text));
    } else if (range->first < lowest || range->last >= smtp::IpAddress::V4({127, 255, 255, 0})) {
      scope.ProblemAt("codes", i,
                      format("`{}` would refuse every client when the list reports an error; "
                             "leave out 127.0.0.0, 127.0.0.1 and 127.255.255.x",
                             text));
    } else {
      list->codes.push_back(*range);
    }
  }
}

Blocklist ReadBlocklist(const ConfigScope& scope, const PolicyReadOptions& options) {
  Blocklist list;
  list.name = scope.RequiredText("name");
  if (!list.name.empty() && !IsPlainName(list.name)) {
    scope.Problem(
        "name", format("`{}` is not a valid name; expected 1 to 64 characters of a-z A-Z 0-9 - _ .",
                       list.name));
  }
  if (scope.Has("zone") == scope.Has("zone_secret")) {
    scope.Problem("zone", "set either zone, or zone_secret if the zone contains an access key");
  } else if (scope.Has("zone_secret")) {
    list.zone_secret = RequiredSecret(scope, "zone_secret", options);
  } else if (std::optional<std::string> zone = ParseBlocklistZone(scope.Text("zone"))) {
    list.zone = *std::move(zone);
  } else {
    scope.Problem("zone", "this is not a valid DNS zone; expected a name like \"bl.example.net\"");
  }
  ReadBlocklistCodes(scope, &list);
  scope.ReadDuration("timeout", &list.timeout, {absl::Milliseconds(100), absl::Seconds(20)});
  return list;
}

// False: `text` is none of the three forms.
bool AddBlocklistException(const std::string& text, BlocklistSettings* settings) {
  if (text.starts_with('@')) {
    const std::optional<std::string> domain = smtp::DomainKey(text.substr(1));
    if (domain) settings->exempt_recipients.insert(format("@{}", *domain));
    return domain.has_value();
  }
  if (const std::optional<smtp::IpNetwork> network = smtp::IpNetwork::Parse(text)) {
    settings->exempt_clients.push_back(*network);
    return true;
  }
  smtp::PathRules rules;
  rules.allow_utf8 = true;
  const smtp::PathResult parsed = smtp::ParseMailbox(text, rules);
  if (parsed.path) settings->exempt_recipients.insert(ExemptRecipientKey(*parsed.path));
  return parsed.path.has_value();
}

}  // namespace

bool Blocklist::Matches(const smtp::IpAddress& code) const {
  return std::any_of(codes.begin(), codes.end(), [&code](const CodeRange& range) {
    return range.first <= code && code <= range.last;
  });
}

bool BlocklistSettings::Exempts(const smtp::IpAddress& client) const {
  return std::any_of(exempt_clients.begin(), exempt_clients.end(),
                     [&client](const smtp::IpNetwork& one) { return one.Contains(client); });
}

bool BlocklistSettings::Exempts(const smtp::Path& recipient) const {
  return exempt_recipients.contains(ExemptRecipientKey(recipient)) ||
         exempt_recipients.contains(format("@{}", recipient.domain_key));
}

std::optional<std::string> ParseBlocklistZone(std::string_view text) {
  const size_t begin = text.find_first_not_of(" \t\r\n");
  if (begin == std::string_view::npos) return std::nullopt;
  text = text.substr(begin, text.find_last_not_of(" \t\r\n") + 1 - begin);
  if (text.ends_with('.')) text.remove_suffix(1);
  std::optional<std::string> zone = smtp::DomainKey(text);
  if (!zone || zone->starts_with('[') || !zone->contains('.') ||
      zone->size() > kBlocklistZoneBytesMax) {
    return std::nullopt;
  }
  return zone;
}

std::shared_ptr<const BlocklistSettings> ReadBlocklists(const ConfigScope& root,
                                                        const PolicyReadOptions& options) {
  auto settings = std::make_shared<BlocklistSettings>();
  std::set<std::string> names;
  for (int i = 0; i < root.CountOf("blocklists"); ++i) {
    if (i == kBlocklistsMax) {
      root.ProblemAt("blocklists", i, format("at most {} blocklists are allowed", kBlocklistsMax));
      break;
    }
    const ConfigScope scope = root.Nested("blocklists", i);
    const Blocklist& list = settings->lists.emplace_back(ReadBlocklist(scope, options));
    if (!list.name.empty() && !names.insert(list.name).second) {
      scope.Problem("name", format("two blocklists are called `{}`; keep one", list.name));
    }
  }
  for (int i = 0; i < root.CountOf("blocklist_exceptions"); ++i) {
    const std::string text = root.Text("blocklist_exceptions", i);
    if (AddBlocklistException(text, settings.get())) continue;
    root.ProblemAt("blocklist_exceptions", i,
                   format("`{}` is not a valid exception; expected \"192.0.2.0/24\", "
                          "\"abuse@example.com\" or \"@example.com\"",
                          text));
  }
  if (settings->lists.empty()) return nullptr;
  return settings;
}

}  // namespace holdfast::node
