#include "ops/cli/postfix/postfix_rewrites.h"

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "ops/cli/postfix/postfix_access_table.h"
#include "ops/cli/postfix/postfix_accounts.h"

namespace holdfast::cli {
namespace {

constexpr std::string_view kRewriteClients = "local_header_rewrite_clients";
constexpr std::string_view kRemoteDomain = "remote_header_rewrite_domain";

std::vector<std::string> NetworksOfRewriteTable(const PostfixContext& context,
                                                const std::string& word) {
  const PostfixTables table = ReadPostfixTables(word, context.read);
  bool is_complete = table.problems.empty() && table.lost.empty();
  std::vector<std::string> networks;
  for (const PostfixEntry& entry : table.entries) {
    if (entry.is_literal && !node::ParseIpAddress(entry.name)) continue;  // It never matches.
    const std::vector<node::Network> more = PostfixClientsOfKey(entry);
    is_complete &= !more.empty();
    for (const node::Network& network : more) networks.push_back(network.ToString());
  }
  if (!is_complete) {
    context.notes.NotPossible(
        context.settings.At(kRewriteClients),
        format("{} is not imported: add its networks to `clients` of the rules that rewrite",
               word));
  }
  return networks;
}

std::vector<std::string> LocalNetworks(const PostfixContext& context,
                                       const std::vector<PostfixServer>& servers) {
  std::vector<std::string> networks;
  const auto add = [&networks](const std::vector<std::string>& more) {
    networks.insert(networks.end(), more.begin(), more.end());
  };
  for (const std::string& word : SplitPostfixList(context.settings.Value(kRewriteClients))) {
    const std::string name = LowerAscii(word);
    if (name == "permit_inet_interfaces") {
      add({"127.0.0.0/8", "::1"});
      for (const PostfixServer& server : servers) {
        for (const std::string& address : server.addresses) {
          if (!IsWildcardText(address)) add({address});
        }
      }
    } else if (name == "permit_mynetworks") {
      for (const PostfixServer& server : servers) add(server.mynetworks);
    } else if (name != "permit_sasl_authenticated" && name != "check_address_map") {
      add(NetworksOfRewriteTable(context, word));
    }
  }
  return networks;
}

struct LocalClients {
  std::vector<std::string> lists;  // The lines for one rule each. Empty: all clients are local.
  bool adds_loopback = false;      // Postfix counted `sendmail` as local, but not loopback.
};

LocalClients ReadLocalClients(const PostfixContext& context,
                              const std::vector<PostfixServer>& servers) {
  const PostfixSettings& settings = context.settings;
  PostfixNetworkIndex index;
  PostfixKeys networks = {{"127.0.0.0/8", true}, {"::1", true}};
  for (const std::string& text : LocalNetworks(context, servers)) {
    const std::optional<node::Network> network = ReadPostfixNetwork(text);
    if (!network || !index.Add(*network, 0) || node::IsLoopback(network->base)) continue;
    networks[network->ToString()] = true;
  }
  const bool has_users = std::ranges::any_of(servers, &PostfixServer::accepts_users) &&
                         index.Containing(WholeFamily(true)).empty();
  const bool users_are_local = settings.Lists(kRewriteClients, "permit_sasl_authenticated");
  bool has_remote = has_users && !users_are_local;
  LocalClients local;
  for (const PostfixServer& server : servers) {
    for (const node::Network& network : server.trusted) {
      if (!index.Containing(network).empty()) continue;
      has_remote = true;
      local.adds_loopback |= node::IsLoopback(network.base);
    }
  }
  if (!has_remote) return {};
  if (const std::string domain = LowerAscii(settings.Value(kRemoteDomain)); !domain.empty()) {
    if (domain != LowerAscii(PostfixOrigin(context).value_or(""))) {
      context.notes.NotPossible(settings.At(kRemoteDomain),
                                "a name without a domain in a header field gets myorigin instead");
    }
    return {};
  }
  context.notes.Differs(settings.At(kRewriteClients),
                        "a name without a domain in a header field gets myorigin for all your "
                        "own clients, not only for these");
  local.lists = {PostfixKeyLines("clients", networks)};
  if (has_users && users_are_local) local.lists.push_back(PostfixRuleLine("users", "*"));
  return local;
}

void AddRewriteRules(const PostfixContext& context, const std::vector<PostfixRewrite>& rewrites,
                     PostfixResults PostfixRewrite::* side, const std::string& clients,
                     PostfixMailRules* rules) {
  struct Shared {
    PostfixEntry from;
    std::string fields;
    std::string places;
  };
  std::vector<Shared> all;
  std::map<std::string, size_t> positions;  // By senders and address.
  for (const PostfixRewrite& rewrite : rewrites) {
    const PostfixResults& results = rewrite.*side;
    if (results.sources.empty()) continue;
    const PostfixEntry first = context.settings.At(results.sources.begin()->second);
    for (const auto& [line, keys] : rules->Group(results.fields, first)) {
      const std::string senders = PostfixKeyLines("senders", keys);
      const auto [position, is_new] = positions.try_emplace(senders + line, all.size());
      if (is_new) {
        all.push_back(
            {results.sources.contains(line) ? context.settings.At(results.sources.at(line)) : first,
             senders + (rewrite.named.contains(line) ? rewrite.named.at(line) : line), ""});
      }
      std::string& places = all[position->second].places;
      places += (places.empty() ? "" : ", ") + PostfixQuoted(rewrite.place);
    }
  }
  for (const Shared& one : all) {
    rules->Add(one.from, format("{}{}  rewrite_in: [{}]\n", clients, one.fields, one.places));
  }
}

// If the maps lead a local client's address back to itself, no rule for others may take it.
void KeepUnchanged(PostfixRewrite* rewrite) {
  for (const auto& [key, remote] : rewrite->remote.fields) {
    std::string& local = rewrite->local.fields[key];
    if (remote.empty() || !local.empty()) continue;
    local = PostfixTargetLine("rewrite_sender", key);
    rewrite->local.sources.emplace(local, "smtp_generic_maps");
  }
}

}  // namespace

std::string PostfixTargetLine(std::string_view field, const std::string& key) {
  return PostfixRuleLine(field, !key.contains('@') ? "@" + key : key);
}

void WritePostfixRewrites(const PostfixContext& context, const std::vector<PostfixServer>& servers,
                          std::vector<PostfixRewrite> rewrites, PostfixMailRules* rules) {
  context.Take(kRewriteClients);
  context.Take(kRemoteDomain);
  const LocalClients local = ReadLocalClients(context, servers);
  std::vector<PostfixRewrite> common;
  std::vector<PostfixRewrite> different;
  for (PostfixRewrite& rewrite : rewrites) {
    const bool is_common = local.lists.empty() || rewrite.local.fields == rewrite.remote.fields;
    if (!is_common) KeepUnchanged(&rewrite);
    (is_common ? common : different).push_back(std::move(rewrite));
  }
  AddRewriteRules(context, common, &PostfixRewrite::local, "", rules);
  for (const std::string& clients : local.lists) {
    AddRewriteRules(context, different, &PostfixRewrite::local, clients, rules);
  }
  AddRewriteRules(context, different, &PostfixRewrite::remote, "", rules);
  if (local.adds_loopback && !different.empty()) {
    context.notes.Differs(
        context.settings.At(kRewriteClients),
        "the header fields of SMTP clients on loopback are rewritten like those from `sendmail`");
  }
}

}  // namespace holdfast::cli
