#include "ops/cli/postfix/postfix_policy_servers.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <optional>
#include <set>
#include <string_view>

#include "base/text.h"
#include "node/config/config_reader.h"
#include "ops/cli/postfix/postfix_restrictions.h"
#include "ops/cli/postfix/postfix_sockets.h"

namespace holdfast::cli {
namespace {

constexpr std::string_view kPolicyServers =
    "Policy servers. Each must be reachable from every node, and all nodes need the same one for "
    "greylisting.";
constexpr std::string_view kPolicyServicePrefix = "smtpd_policy_service_";
constexpr size_t kImportedPolicyServersMax = 16;  // The limit of the policy.

// Clients of one SMTP server that its restrictions treat alike.
struct PolicyAudience {
  const PostfixServer* server;
  PostfixRequest request;
  bool is_trusted;
  std::string name;  // Empty: some untrusted networks, which an inbound check can exempt.
};

std::vector<PolicyAudience> AudiencesOf(const PostfixServer& server,
                                        const PostfixRestrictions& rules) {
  std::vector<PolicyAudience> all;
  const node::Network anybody = WholeFamily(PostfixUsesFamily(server.settings, true));
  const auto name = [&](std::string_view who) { return format("{} of {}", who, server.at.name); };
  if (server.accepts_untrusted) {
    all.push_back({&server, {anybody, true}, false, name("the untrusted clients")});
    for (const PostfixNamedNetwork& one : rules.networks()) {
      if (!rules.InMynetworks(one.network) && rules.Refusal({one.network, false}) != nullptr)
        all.push_back({&server, {one.network, true}, false, ""});
    }
  }
  for (const bool to_relay_domain : {false, true}) {
    for (const node::Network& network : server.trusted) {
      all.push_back({&server,
                     {network, to_relay_domain, false, "*", "*"},
                     true,
                     name("the trusted networks")});
    }
    if (server.accepts_users)
      all.push_back({&server, {anybody, to_relay_domain, true, "*", "*"}, true, name("the users")});
  }
  std::erase_if(all, [&](const auto& one) { return rules.Refusal(one.request) != nullptr; });
  return all;
}

// The policy services in a rule and below it.
std::vector<const PostfixRule*> PolicyServicesIn(const PostfixRule& rule) {
  std::vector<const PostfixRule*> all = {&rule};
  for (size_t i = 0; i < all.size(); ++i) {
    for (const PostfixRule& member : all[i]->rules) all.push_back(&member);
    for (const PostfixRule& action : all[i]->actions) all.push_back(&action);
  }
  std::erase_if(all,
                [](const auto* one) { return one->kind != PostfixRule::Kind::kPolicyService; });
  return all;
}

bool MayRefuse(const PostfixRule* rule) {
  using enum PostfixRule::Kind;
  return !rule->field.empty() || rule->kind == kReject || rule->kind == kRejectOtherDomain ||
         rule->kind == kBlocklist || rule->kind == kRequirement || rule->kind == kVerifyRecipient;
}

bool IsSpawned(const PostfixContext& context, const std::string& socket) {
  const bool is_tcp = LowerAscii(socket).starts_with("inet:");
  // `postconf -n` shows no services, and little else can listen in this directory.
  if (context.services.empty()) return !is_tcp && socket.contains("private/");
  const auto last = [](const std::string& text) {
    return text.substr(text.find_last_of(":/") + 1);
  };
  return std::ranges::any_of(context.services, [&](const PostfixService& service) {
    return service.command == "spawn" && (service.type == "inet") == is_tcp &&
           last(service.name) == last(socket);
  });
}

class PolicyServerWriter {
 public:
  explicit PolicyServerWriter(const PostfixContext& context) : context_(context) {}

  void Read(const PostfixServer& server) {
    const PostfixRestrictions rules(context_, server);
    const size_t before = named_.size();
    for (const PostfixRestrictions::List& list : rules.lists()) {
      for (const PostfixRule* const one : PolicyServicesIn(list.rule))
        named_.emplace_back(one->text, one->at);
    }
    const bool has_services = named_.size() > before;
    for (const PolicyAudience& audience : AudiencesOf(server, rules)) {
      audiences_.push_back(audience);
      if (!has_services) continue;
      for (const PostfixRestrictions::List& list : rules.lists())
        Follow(rules.Reached(list, audience.request), list.at.name);
    }
  }

  PostfixPolicyNames Write() {
    std::set<std::string> groups;
    for (const Service& service : services_) {
      if (!service.is_spawned) groups.insert(service.group);
    }
    PostfixPolicyNames names;
    size_t count = 0;
    for (const Service& service : services_) {
      if (service.is_spawned) {
        TellSpawned(service);
      } else if (++count > kImportedPolicyServersMax) {
        context_.notes.NotPossible(
            service.from,
            format("only the first {} policy servers are asked", kImportedPolicyServersMax));
      } else {
        const std::string name = format("policy{}", count);
        WriteServer(service, name, groups.size() > 1);
        for (const auto& use : service.uses) names[use] = name;
      }
    }
    for (const auto& [argument, at] : named_) {
      if (reached_.contains(argument)) continue;
      context_.notes.NotPossible(at, format("{} is not asked, because no mail that is now accepted "
                                            "reached it; its OK permits nothing",
                                            PostfixSocket(argument).name));
    }
    return names;
  }

 private:
  struct Service {
    std::string socket;                  // As in Postfix.
    std::optional<std::string> address;  // Absent: the policy cannot express it.
    std::string options;
    PostfixEntry from;
    std::string group;  // The first list that has it.
    bool is_spawned = false;
    std::set<size_t> audiences = {};  // Positions in `audiences_`.
    std::set<size_t> always = {};     // Those that reach it whatever a table says.
    std::string table = {};           // One that leads to it.
    bool precedes_refusals = false;
    std::set<std::pair<int, std::string>> uses = {};
  };

  // What the last audience passes in one list.
  void Follow(const std::vector<const PostfixRule*>& reached, const std::string& list) {
    const bool is_trusted = audiences_.back().is_trusted;
    for (auto rule = reached.begin(); rule != reached.end(); ++rule) {
      if ((*rule)->kind == PostfixRule::Kind::kPolicyService) {
        Service& service = Add(**rule, list);
        service.always.insert(audiences_.size() - 1);
        service.precedes_refusals |= std::any_of(rule + 1, reached.end(), MayRefuse);
      } else if (!(*rule)->field.empty() && !(is_trusted && (*rule)->field == "clients")) {
        for (const PostfixRule* const one : PolicyServicesIn(**rule))
          Add(*one, list).table = (*rule)->text;
      }
    }
  }

  Service& Add(const PostfixRule& rule, const std::string& list) {
    const PostfixServer& server = *audiences_.back().server;
    const std::pair use(server.at.line, rule.text);
    auto service =
        std::ranges::find_if(services_, [&](auto& one) { return one.uses.contains(use); });
    if (service == services_.end()) {
      const PostfixContext own = context_.With(server.settings);
      const PostfixSocket socket(rule.text);
      const Service read{socket.name,
                         socket.Address(own, server.at.line),
                         Options(own, socket, rule.at),
                         rule.at,
                         list.substr(0, list.rfind('_')).substr(list.find('_') + 1),
                         IsSpawned(own, socket.name)};
      service = std::ranges::find_if(services_, [&](const Service& one) {
        return one.address.value_or(one.socket) == read.address.value_or(read.socket) &&
               one.options == read.options;
      });
      if (service == services_.end()) service = services_.insert(service, read);
      service->uses.insert(use);
      reached_.insert(rule.text);
    }
    service->audiences.insert(audiences_.size() - 1);
    return *service;
  }

  static std::string Options(const PostfixContext& own, const PostfixSocket& socket,
                             const PostfixEntry& at) {
    constexpr int64_t kPostfixTimeoutSeconds = 100;
    constexpr int64_t kTimeoutSecondsMax = 120;
    const auto value = [&](std::string_view name) {
      return socket.Option(own, kPolicyServicePrefix, name);
    };
    std::string options;
    const std::string action = LowerAscii(value("default_action"));
    const std::string word = action.substr(0, action.find_first_of(" \t"));
    if (word == "dunno" || word == "ok" || word == "permit" || word == "warn" || word == "info") {
      options = " when_down: ACCEPT";
    } else if (word == "hold") {
      options = " when_down: QUARANTINE";
    } else if (!word.empty() && !word.starts_with('4') && word != "defer" &&
               word != "defer_if_permit") {
      own.notes.NotPossible(at, format("while {} is down, mail is deferred, despite the default "
                                       "action `{}`: see when_down",
                                       socket.name, word));
    }
    int64_t seconds = PostfixSeconds(value("timeout"), 's').value_or(0);
    if (seconds <= 0) seconds = kPostfixTimeoutSeconds;
    if (seconds > kTimeoutSecondsMax) {
      own.notes.NotPossible(at, format("the timeout of {} is reduced to {} seconds", socket.name,
                                       kTimeoutSecondsMax));
    }
    options += format(" timeout: \"{}s\"", std::min(seconds, kTimeoutSecondsMax));
    const std::string context = value("policy_context");
    const std::string field = format(" context: {}", PostfixQuoted(context));
    if (!node::ReadPolicy(format(R"(policy_servers {{ name: "p" address: "unix:/p"{} }})", field))
             .ok()) {
      own.notes.NotPossible(at, format("{} gets an empty policy_context", socket.name));
    } else if (!context.empty()) {
      options += field;
    }
    return options;
  }

  bool IsFor(const Service& service, bool trusted) const {
    return std::ranges::any_of(service.audiences,
                               [&](size_t one) { return audiences_[one].is_trusted == trusted; });
  }

  std::string Entry(const Service& service, std::string_view name, std::string_view address) const {
    std::string_view clients;
    if (!IsFor(service, true)) clients = " for: UNTRUSTED";
    if (!IsFor(service, false)) clients = " for: TRUSTED_CLIENTS";
    return format("name: \"{}\" address: {}{}{}", name, PostfixQuoted(address), clients,
                  service.options);
  }

  void TellSpawned(const Service& service) const {
    std::string name = service.socket.substr(service.socket.find_last_of(":/") + 1);
    std::erase_if(name, [](char c) { return !absl::ascii_isalnum(c) && c != '-' && c != '_'; });
    context_.notes.NotPossible(
        service.from,
        format("{} is not asked, because master.cf {} it: start its program from a systemd socket "
               "unit on each node (docs/guides/policy-servers.md), then add `policy_servers {{ {} "
               "}}`",
               service.socket, context_.services.empty() ? "probably spawns" : "spawns",
               Entry(service, name, format("unix:/run/{}.sock", name))));
  }

  void WriteServer(const Service& service, const std::string& name, bool with_group) const {
    const auto tell = [&](std::string_view text) {
      context_.notes.NotPossible(service.from, format("{} {}", service.socket, text));
    };
    // Leaving it out would accept the mail that it refuses.
    const std::string address = service.address.value_or("unix:/nonexistent/" + name);
    if (!service.address) {
      tell(
          format("has neither an IP address with a port nor a socket path, so it counts as down: "
                 "replace {} with its address",
                 address));
    } else if (address.contains("/private/")) {
      tell("is in a directory that only Postfix may enter: move the socket, and change `address`");
    }
    context_.policy.Add(kPolicyServers,
                        format("policy_servers {{ {}{} }}", Entry(service, name, address),
                               with_group ? format(" group: \"{}\"", service.group) : ""),
                        service.from);
    if (service.precedes_refusals)
      tell(
          "is asked last, so its OK no longer skips the restrictions after it or permits relaying");
    std::vector<std::string> others;
    for (size_t i = 0; i < audiences_.size(); ++i) {
      const PolicyAudience& one = audiences_[i];
      if (one.name.empty() || service.always.contains(i) || !IsFor(service, one.is_trusted))
        continue;
      if (service.audiences.contains(i)) {
        tell(
            format("is now asked whatever {} says: exempt other mail in that server, or with "
                   "skip_policy_servers",
                   service.table));
      } else if (!std::ranges::contains(others, one.name)) {
        others.push_back(one.name);
      }
    }
    if (!others.empty()) {
      tell(format("is selected by trust, not by service, so it is now also asked about {}",
                  AbridgedList(others)));
    }
    if (IsFor(service, true)) {
      context_.notes.Differs({"check_policy_service", "", "", 0},
                             "a policy server for trusted clients is also asked about the mail of "
                             "the sendmail command");
    }
  }

  const PostfixContext& context_;
  std::vector<PolicyAudience> audiences_;
  std::vector<Service> services_;
  std::vector<std::pair<std::string, PostfixEntry>> named_;  // Arguments, with their settings.
  std::set<std::string> reached_;
};

}  // namespace

PostfixPolicyNames WritePostfixPolicyServers(const PostfixContext& context,
                                             const std::vector<PostfixServer>& servers) {
  PolicyServerWriter writer(context);
  // Where services differ, the order for mail from the Internet is kept.
  for (const bool accepts_untrusted : {true, false}) {
    for (const PostfixServer& server : servers) {
      if (server.accepts_untrusted == accepts_untrusted) writer.Read(server);
    }
  }
  return writer.Write();
}

}  // namespace holdfast::cli
