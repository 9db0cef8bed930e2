#include "ops/cli/postfix/postfix_access.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <tuple>
#include <utility>

#include "base/text.h"
#include "node/config/config_reader.h"
#include "ops/cli/postfix/postfix_access_rules.h"
#include "ops/cli/postfix/postfix_restrictions.h"

namespace holdfast::cli {
namespace {

constexpr std::string_view kTrust = "Networks that may relay to any domain.";

bool IsOpenRelay(const node::Network& network) {
  constexpr int kWidestUsual = 8;
  return (network.PrefixLength() < kWidestUsual || network.CoversAllIpv4()) &&
         !node::ReadPolicy(format("trusted_networks: \"{}\"", network.ToString())).ok();
}

bool CanReach(const node::Network& client, const PostfixServer& server) {
  return std::any_of(server.addresses.begin(), server.addresses.end(), [&](const auto& address) {
    return IsIpv4Text(address) == client.is_ipv4 &&
           (!IsLoopbackText(address) || node::IsLoopback(client.base));
  });
}

bool IsTlsSetting(const PostfixEntry& setting) { return setting.name.contains("_tls"); }

// One of each set of keys that the tables of "senders" or "recipients" treat alike.
std::vector<std::string> DistinctKeys(const PostfixRestrictions& rules, std::string_view field) {
  const std::vector<const PostfixRule*> tables = rules.Tables(field);
  std::vector<std::string> keys = {"*"};
  std::set<std::vector<const PostfixRule*>> seen;
  for (const PostfixRule* const table : tables) {
    for (const auto& [key, action] : table->keys) {
      std::vector<const PostfixRule*> actions;
      actions.reserve(tables.size());
      for (const PostfixRule* const one : tables) actions.push_back(one->ActionFor(key));
      if (seen.insert(std::move(actions)).second) keys.push_back(key);
    }
  }
  return keys;
}

class AccessWriter {
 public:
  AccessWriter(const PostfixContext& context, std::vector<PostfixServer>* servers)
      : context_(context) {
    for (PostfixServer& server : *servers) {
      services_.push_back({&server, PostfixRestrictions(context, server)});
      for (const PostfixNamedNetwork& named : services_.back().rules.networks()) AddClients(named);
    }
    // The rest of the Internet, and the only clients of a server on loopback.
    for (const std::string_view text : {"0.0.0.0/0", "::/0", "127.0.0.0/8", "::1"}) {
      AddClients({*node::Network::Parse(text), context.settings.At("mynetworks")});
    }
  }

  void Write() {
    for (Service& service : services_) service.server->requires_auth = RequiresAuth(service);
    const bool all_require_auth =
        std::all_of(services_.begin(), services_.end(),
                    [](const Service& service) { return service.server->requires_auth; });
    for (Service& service : services_) {
      service.is_exempt = service.server->requires_auth && !all_require_auth;
      DecideRoles(service);
    }
    for (Clients& clients : clients_) {
      clients.is_trusted = DecideTrust(clients);
      for (const Service& service : services_) {
        Compare(clients, service);
        if (clients.is_trusted && CanReach(clients.network, *service.server))
          service.server->trusted.push_back(clients.network);
      }
    }
    for (const Service& service : services_)
      service.server->admits_by_sender = AdmitsBySender(service);
    WriteTrustedNetworks();
    WriteRelayDeferral();
    for (const auto& [key, networks] : differences_) {
      const auto& [name, file, line, text] = key;
      context_.notes.NotPossible({name, "", file, line},
                                 format("{}: {}", AbridgedList(networks), text));
    }
  }

  // After Write().
  std::vector<PostfixOwnClients> OwnClients() const {
    std::vector<PostfixOwnClients> all;
    for (const Clients& clients : clients_) {
      if (!clients.is_trusted) continue;
      all.push_back({clients.network, false, {}});
      for (const Service& service : services_) {
        if (!service.is_exempt && CanReach(clients.network, *service.server))
          all.back().servers.push_back(&service.rules);
      }
    }
    all.push_back({WholeFamily(PostfixUsesFamily(context_.settings, true)), true, {}});
    for (const Service& service : services_) {
      if (service.server->accepts_users) all.back().servers.push_back(&service.rules);
    }
    std::erase_if(all, [](const PostfixOwnClients& own) { return own.servers.empty(); });
    return all;
  }

 private:
  struct Service {
    PostfixServer* server;
    PostfixRestrictions rules;
    bool is_exempt = false;  // Its refusals do not decide trust.
  };
  // The addresses of a network that are in no narrower one. Postfix treats them all alike.
  struct Clients {
    node::Network network;
    PostfixEntry from;
    bool is_trusted = false;
  };

  void AddClients(const PostfixNamedNetwork& named) {
    if (index_.Add(named.network, clients_.size())) clients_.push_back({named.network, named.from});
  }

  // Null: the clients may send to every domain, or rules can limit their senders and recipients.
  static const PostfixEntry* RelayRefusal(const Service& service, const node::Network& client,
                                          bool authenticated = false) {
    const auto refusal_of = [&](std::string_view from, std::string_view to) {
      const PostfixEntry* const other =
          service.rules.Refusal({client, false, authenticated, from, to});
      return other != nullptr ? other
                              : service.rules.Refusal({client, true, authenticated, from, to});
    };
    const PostfixEntry* const refusal = refusal_of("*", "*");
    if (refusal == nullptr || !(authenticated || service.rules.InMynetworks(client)))
      return refusal;
    const std::vector<std::string> recipients = DistinctKeys(service.rules, "recipients");
    for (const std::string& from : DistinctKeys(service.rules, "senders")) {
      for (const std::string& to : recipients) {
        if (refusal_of(from, to) == nullptr) return nullptr;
      }
    }
    return refusal;
  }

  bool AdmitsBySender(const Service& service) const {
    const std::vector<std::string> recipients = DistinctKeys(service.rules, "recipients");
    for (const std::string& from : DistinctKeys(service.rules, "senders")) {
      for (const std::string& to : recipients) {
        const auto is_admitted = [&](const Clients& clients) {
          return !clients.is_trusted && service.rules.Refusal({clients.network, true}) != nullptr &&
                 service.rules.Refusal({clients.network, true, false, from, to}) == nullptr;
        };
        if (std::ranges::any_of(clients_, is_admitted)) return true;
      }
    }
    return false;
  }

  bool RequiresAuth(const Service& service) const {
    return service.server->settings.IsOn("smtpd_sasl_auth_enable") &&
           std::all_of(clients_.begin(), clients_.end(), [&](const Clients& clients) {
             return service.rules.Refusal({clients.network, true}) != nullptr &&
                    service.rules.Refusal({clients.network, false}) != nullptr &&
                    RelayRefusal(service, clients.network) != nullptr;
           });
  }

  void DecideRoles(const Service& service) {
    PostfixServer& server = *service.server;
    const PostfixEntry* untrusted = nullptr;
    const PostfixEntry* users = nullptr;
    for (const std::string& address : server.addresses) {
      const node::Network all = WholeFamily(IsIpv4Text(address));
      if (untrusted == nullptr) untrusted = service.rules.Refusal({all, true});
      if (service.rules.Defers({all, true})) {
        context_.notes.NotPossible(
            *untrusted, format("service {} deferred the mail of untrusted clients, and now refuses "
                               "it with 530",
                               server.at.name));
      }
      if (users == nullptr) users = RelayRefusal(service, all, true);
    }
    // The policy has one list of recipients, that of main.cf.
    const std::string recipients = server.settings.Value("relay_recipient_maps");
    server.accepts_untrusted =
        untrusted == nullptr &&
        (recipients.empty() || recipients == context_.settings.Value("relay_recipient_maps"));
    const bool has_auth = server.settings.IsOn("smtpd_sasl_auth_enable");
    server.accepts_users = has_auth && users == nullptr;
    for (const Clients& clients : clients_) {
      if (service.rules.InMynetworks(clients.network) && !IsOpenRelay(clients.network) &&
          !IsMappedNetwork(clients.network)) {
        server.mynetworks.push_back(clients.network.ToString());
      }
      if (users != nullptr || !CanReach(clients.network, server)) continue;
      users = RelayRefusal(service, clients.network, true);
    }
    if (has_auth && users != nullptr) {
      context_.notes.NotPossible(
          *users, format("service {} restricts clients after SMTP AUTH, but a user that you add "
                         "may send to any domain from any address",
                         server.at.name));
    }
    if (untrusted != nullptr && IsTlsSetting(*untrusted)) {
      context_.notes.NotPossible(
          *untrusted,
          format("a listener cannot require TLS or a certificate, so service {} accepts no mail "
                 "from untrusted clients: add `roles: MX` if plain text is acceptable",
                 server.at.name));
    }
  }

  bool DecideTrust(const Clients& clients) {
    const node::Network& network = clients.network;
    const auto decides = [&](const Service& service) {
      return !service.is_exempt && CanReach(network, *service.server);
    };
    const bool reaches_any = std::any_of(services_.begin(), services_.end(), decides);
    const Service* refuser = nullptr;
    bool is_expected = false;  // To be trusted, by whoever reads main.cf.
    for (const Service& service : services_) {
      if (reaches_any ? !decides(service) : service.is_exempt) continue;
      is_expected |=
          service.rules.InMynetworks(network) || !service.rules.Refusal({network, false});
      if (refuser == nullptr && RelayRefusal(service, network) != nullptr) refuser = &service;
    }
    if (refuser == nullptr) {
      if (!IsOpenRelay(network)) return true;
      Note(clients.from, network, "not trusted, because that would make an open relay");
    } else if (is_expected) {
      const PostfixEntry& refusal = *RelayRefusal(*refuser, network);
      const std::string text = format(
          "not trusted, because {} of service {} does not let it send to every domain; "
          "trusted_networks would, on every listener, and `clients` would for certain senders",
          refusal.name, refuser->server->at.name);
      const bool is_listed = refuser->rules.InMynetworks(network);
      Note(is_listed ? refusal : refuser->server->settings.At("mynetworks"), network, text);
      Note(clients.from, network, text);
    }
    return false;
  }

  // Notes where the listener treats the clients differently from the server.
  void Compare(const Clients& clients, const Service& service) {
    const PostfixServer& server = *service.server;
    const node::Network& network = clients.network;
    if (!CanReach(network, server)) return;
    const PostfixEntry* const refusal = service.rules.Refusal({network, true});
    if (clients.is_trusted) {
      // Only a server that requires SMTP AUTH refuses a trusted network. If only for lack of TLS,
      // Postfix accepted the network after STARTTLS.
      const PostfixEntry* const relay_refusal = RelayRefusal(service, network);
      if (relay_refusal == nullptr || !IsTlsSetting(*relay_refusal)) return;
      Note(*relay_refusal, network,
           format(
               "must now authenticate on port {}, because a listener cannot require STARTTLS from "
               "trusted networks: remove ignore_trusted_networks if plain text is acceptable",
               server.port));
    } else if (refusal == nullptr && !server.accepts_untrusted) {
      Note(server.at, network,
           "may no longer send to the relay domains, because a listener accepts either all "
           "untrusted clients or none");
    }
  }

  // All listeners give the same reply, and a deferral loses no mail.
  void WriteRelayDeferral() {
    for (const Service& service : services_) {
      if (!service.server->accepts_untrusted) continue;
      for (const Clients& clients : clients_) {
        const PostfixRequest request{clients.network, false};
        if (clients.is_trusted || !CanReach(clients.network, *service.server) ||
            !service.rules.Defers(request)) {
          continue;
        }
        service.server->defers_relaying = true;
        return context_.policy.AddField("Incoming mail.", "inbound", "defer_unknown_domains: true",
                                        *service.rules.Refusal(request));
      }
    }
  }

  void WriteTrustedNetworks() {
    std::vector<const Clients*> changes;  // Those that differ from the network around them.
    for (const Clients& clients : clients_) {
      const std::vector<size_t> around = index_.Containing(clients.network);
      const bool inherited = around.size() > 1 && clients_[around[1]].is_trusted;
      if (clients.is_trusted != inherited) changes.push_back(&clients);
    }
    std::stable_sort(changes.begin(), changes.end(), [](const auto* left, const auto* right) {
      return left->network.prefix_bits > right->network.prefix_bits;
    });
    std::vector<PostfixEntry> patterns;
    std::map<std::pair<std::string, int>, std::string> names;  // Of the settings, by place.
    for (const Clients* const clients : changes) {
      const PostfixEntry& from = clients->from;
      patterns.push_back({(clients->is_trusted ? "" : "!") + clients->network.ToString(), "",
                          from.file, from.line});
      names.emplace(std::pair(from.file, from.line), from.name);
    }
    std::vector<PostfixEntry> networks = WithoutExceptions(patterns);
    std::sort(networks.begin(), networks.end(), [](const auto& left, const auto& right) {
      return std::tie(left.file, left.line, left.name) <
             std::tie(right.file, right.line, right.name);
    });
    for (const PostfixEntry& one : networks) {
      context_.policy.Add(kTrust, format("trusted_networks: {}", PostfixQuoted(one.name)),
                          {names[{one.file, one.line}], "", one.file, one.line});
    }
    if (!networks.empty()) return;
    context_.policy.Add(kTrust, "trusted_networks: \"0.0.0.0/32\"",
                        {"nobody; without this line, loopback is trusted", "", "", 0});
  }

  void Note(const PostfixEntry& at, const node::Network& network, const std::string& text) {
    std::vector<std::string>& networks = differences_[{at.name, at.file, at.line, text}];
    const std::string name = network.ToString();
    if (networks.empty() || networks.back() != name) networks.push_back(name);
  }

  const PostfixContext& context_;
  std::vector<Service> services_;
  std::vector<Clients> clients_;
  PostfixNetworkIndex index_;  // Positions in clients_.
  // Networks by setting (name, file, line) and by what is said of them.
  std::map<std::tuple<std::string, std::string, int, std::string>, std::vector<std::string>>
      differences_;
};

}  // namespace

void WritePostfixAccess(const PostfixContext& context, const PostfixClasses& classes,
                        std::vector<PostfixServer>* servers, PostfixMailRules* rules) {
  // Without any server the node has its default listener, and main.cf decides who may use it.
  std::vector<PostfixServer> fallback = {
      {{"smtpd", "", "default", 0}, context.settings, {}, {"127.0.0.1"}, "2525"}};
  AccessWriter writer(context, servers->empty() ? &fallback : servers);
  writer.Write();
  ConvertPostfixAccessRules(context, classes, writer.OwnClients(), rules);
  TellUnusedPostfixRestrictions(context);
}

}  // namespace holdfast::cli
