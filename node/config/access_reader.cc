#include "node/config/access_reader.h"

#include <algorithm>
#include <set>

#include "base/text.h"
#include "node/config/access_settings.h"
#include "node/config/config_values.h"
#include "node/config/written_names.h"
#include "proto/config.pb.h"

namespace holdfast::node {
namespace {

constexpr int kAccessChecksMax = 256;
constexpr size_t kAccessTextBytesMax = 200;

static_assert(static_cast<int>(AccessAction::kAllow) == config::ALLOW);
static_assert(static_cast<int>(AccessRequirement::kConfirmedReverseDns) ==
              config::CONFIRMED_REVERSE_DNS);

using AccessKey = std::optional<std::string>;

AccessKey HostAccessKey(std::string_view text) {
  if (!text.starts_with('.')) return smtp::DomainKey(text);
  const AccessKey parent = smtp::DomainKey(text.substr(1));
  return parent && !parent->starts_with('[') ? AccessKey(format(".{}", *parent)) : std::nullopt;
}

AccessKey HeloAccessKey(std::string_view text) {
  return smtp::IpAddress::Parse(text) ? smtp::ToLowerAscii(text) : HostAccessKey(text);
}

AccessKey ClientAccessKey(std::string_view text) {
  if (const auto network = smtp::IpNetwork::Parse(text)) return network->ToString();
  // "192.0.2" is a mistyped network, and no client's name.
  const bool is_numeric = text.find_first_not_of("0123456789.-") == std::string_view::npos;
  return is_numeric || text.starts_with('[') ? std::nullopt : HostAccessKey(text);
}

AccessKey RecipientAccessKey(std::string_view text) {
  if (text.starts_with("*@")) text.remove_prefix(1);
  if (!text.contains('@')) return HostAccessKey(text);
  const bool any_domain = text.size() > 1 && text.ends_with('@');
  const std::string key =
      PolicySender(format("{}{}", text, any_domain ? "any.example" : "")).value_or("");
  if (key.empty()) return std::nullopt;
  if (key.starts_with('@')) return key.substr(1);
  return any_domain ? key.substr(0, key.rfind('@') + 1) : key;
}

AccessKey SenderAccessKey(std::string_view text) {
  return text == "<>" ? AccessKey(text) : RecipientAccessKey(text);
}

AccessKey UserAccessKey(std::string_view text) {
  const std::string name = smtp::ToLowerAscii(text);
  const bool is_valid =
      name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_.+@") == std::string::npos;
  return is_valid && !name.empty() ? AccessKey(name) : std::nullopt;
}

struct AccessListSyntax {
  std::string_view field;
  AccessKey (*key_of)(std::string_view);
  std::string_view examples = R"("anna@example.com", "example.com", ".example.com" or "anna@")";
};
constexpr AccessListSyntax kAccessLists[] = {
    {"senders", SenderAccessKey},
    {"recipients", RecipientAccessKey},
    {"helo_names", HeloAccessKey, R"("mx.example.com" or ".example.com")"},
    {"users", UserAccessKey, "the name of a user"},
    {"clients", ClientAccessKey,
     R"("192.0.2.7", "192.0.2.0/24", "mx.example.com" or ".example.com")"}};

void SeparateNetworks(AccessList* list) {
  std::erase_if(list->names, [list](const auto& one) {
    const std::optional<smtp::IpNetwork> network = smtp::IpNetwork::Parse(one.first);
    if (network) list->networks.emplace_back(*network, one.second);
    return network.has_value();
  });
  std::ranges::sort(list->networks, std::greater(),
                    [](const auto& one) { return one.first.prefix_bits(); });
}

void ReadAccessAction(const ConfigScope& scope, AccessCheck* check) {
  check->action = static_cast<AccessAction>(scope.Enumerator("action").value_or(config::REJECT));
  scope.ReadFlag("record_only", &check->record_only);
  scope.ReadFlag("skip_blocklists", &check->skip_blocklists);
  scope.ReadFlag("skip_verification", &check->skip_verification);
  check->text = ReadReplyText(scope);
  if (check->action != AccessAction::kAllow) {
    if (check->skip_blocklists) scope.Problem("skip_blocklists", "this needs `action: ALLOW`");
    if (check->skip_verification) scope.Problem("skip_verification", "this needs `action: ALLOW`");
  } else if (!check->requirements.empty() || !check->text.empty()) {
    scope.Problem("action", "ALLOW refuses nothing; move `require` and `text` to another check");
  }
}

void ReadSkippedServers(const ConfigScope& root, const ConfigScope& scope, AccessCheck* check) {
  constexpr std::string_view kField = "skip_policy_servers";
  for (int i = 0; i < scope.CountOf(kField); ++i) {
    const std::string& name = check->skip_policy_servers.emplace_back(scope.Text(kField, i));
    bool exists = false;
    for (int server = 0; server < root.CountOf("policy_servers"); ++server)
      exists |= root.Nested("policy_servers", server).Text("name") == name;
    if (check->action != AccessAction::kAllow) {
      scope.ProblemAt(kField, i, "this needs `action: ALLOW`");
    } else if (!exists) {
      scope.ProblemAt(kField, i, format("no entry of policy_servers is called `{}`", name));
    }
  }
}

AccessCheck ReadAccessCheck(const ConfigScope& scope) {
  AccessCheck check;
  check.name = ReadPlainName(scope);
  scope.ReadText("group", &check.group);
  check.senders = ReadAccessList(scope, "senders");
  check.recipients = ReadAccessList(scope, "recipients");
  check.helo_names = ReadAccessList(scope, "helo_names");
  check.clients = ReadAccessList(scope, "clients");
  for (int i = 0; i < scope.CountOf("require"); ++i) {
    const std::optional<int> number = scope.Enumerator("require", i);
    if (number) check.requirements.push_back(static_cast<AccessRequirement>(*number));
  }
  ReadAccessAction(scope, &check);
  const auto conditions = {"clients", "helo_names", "senders", "recipients", "require"};
  if (std::none_of(conditions.begin(), conditions.end(),
                   [&scope](const char* field) { return scope.CountOf(field) > 0; })) {
    scope.Problem("name",
                  "this check would match all mail; add clients, helo_names, senders, recipients "
                  "or require");
  }
  return check;
}

void NoteTrustedClients(const ConfigScope& scope, const AccessCheck& check,
                        const std::vector<Network>& trusted) {
  // Both lists can be very long. Wide networks come last, and are the likely ones.
  constexpr size_t kComparedMax = 20;
  const auto& networks = check.clients.networks;
  for (size_t i = networks.size() - std::min(networks.size(), kComparedMax); i < networks.size();
       ++i) {
    const std::optional<Network> clients = Network::Parse(networks[i].first.ToString());
    const auto covers = [&](const Network& one) {
      return one.prefix_bits <= clients->prefix_bits && one.Contains(clients->base);
    };
    if (!clients || !networks[i].second || std::ranges::none_of(trusted, covers)) continue;
    return scope.Note(ProblemKind::kWarning, "clients", 0,
                      format("the check `{}` has no effect on {}: these clients are trusted, and "
                             "inbound_checks apply only to others",
                             check.name, clients->ToString()));
  }
}

}  // namespace

AccessList ReadAccessList(const ConfigScope& scope, std::string_view field, bool allows_others) {
  const AccessListSyntax& syntax =
      *std::ranges::find(kAccessLists, field, &AccessListSyntax::field);
  AccessList list;
  bool has_entry = allows_others;
  for (int i = 0; i < scope.CountOf(field); ++i) {
    const std::string text = scope.Text(field, i);
    const bool is_entry = !text.starts_with('!');
    has_entry |= is_entry;
    const AccessKey key = allows_others && text == "*"
                              ? text
                              : syntax.key_of(std::string_view(text).substr(is_entry ? 0 : 1));
    if (!key) {
      scope.ProblemAt(field, i,
                      format("`{}` is not a valid entry; expected {}", text, syntax.examples));
    } else if (list.names.emplace(*key, is_entry).first->second != is_entry) {
      scope.ProblemAt(field, i, format("`{}` is both an entry and an exception; keep one", *key));
    }
  }
  if (!has_entry && !list.empty()) {
    scope.ProblemAt(field, 0,
                    "a list of only exceptions matches nothing; to exempt them, put a check with "
                    "`action: ALLOW` before this one");
  }
  if (field == "clients") SeparateNetworks(&list);
  return list;
}

std::string ReadPlainName(const ConfigScope& scope) {
  std::string name = scope.RequiredText("name");
  if (!name.empty() && !IsPlainName(name)) {
    scope.Problem(
        "name",
        format("`{}` is not a valid name; expected 1 to 64 characters of a-z A-Z 0-9 - _ .", name));
  }
  return name;
}

std::string ReadReplyText(const ConfigScope& scope) {
  std::string text = scope.Text("text");
  if (!smtp::IsAscii(text) || text.size() > kAccessTextBytesMax)
    scope.Problem("text", format("a reply has at most {} ASCII characters", kAccessTextBytesMax));
  return text;
}

std::shared_ptr<const AccessSettings> ReadAccessChecks(const ConfigScope& root,
                                                       const std::vector<Network>& trusted) {
  auto settings = std::make_shared<AccessSettings>();
  std::set<std::string> names;
  for (int i = 0; i < root.CountOf("inbound_checks"); ++i) {
    if (i >= kAccessChecksMax) {
      root.ProblemAt("inbound_checks", i,
                     format("at most {} inbound checks are allowed", kAccessChecksMax));
      continue;
    }
    const ConfigScope scope = root.Nested("inbound_checks", i);
    AccessCheck& check = settings->checks.emplace_back(ReadAccessCheck(scope));
    ReadSkippedServers(root, scope, &check);
    if (check.action != AccessAction::kAllow) NoteTrustedClients(scope, check, trusted);
    if (!check.name.empty() && !names.insert(check.name).second) {
      scope.Problem("name", format("two inbound checks are called `{}`; rename one", check.name));
    }
  }
  if (settings->checks.empty()) return nullptr;
  return settings;
}

}  // namespace holdfast::node
