#include "ops/cli/postfix/postfix_access_rules.h"

#include <algorithm>
#include <set>
#include <tuple>
#include <utility>

#include "base/text.h"

namespace holdfast::cli {
namespace {

constexpr size_t kCombinationsMax = 1'000'000;

class AccessRuleConverter {
 public:
  AccessRuleConverter(const PostfixContext& context, const PostfixClasses& classes,
                      const std::vector<PostfixOwnClients>& clients, PostfixMailRules* rules)
      : context_(context),
        classes_(classes),
        clients_(clients),
        rules_(*rules),
        senders_(Partition("senders")),
        recipients_(Partition("recipients")) {}

  void Convert() {
    if (senders_.empty() || recipients_.empty() ||
        clients_.size() * senders_.size() * recipients_.size() > kCombinationsMax) {
      return rules_.Hold(context_.settings.At("smtpd_recipient_restrictions"), {{"*", true}},
                         "the access tables are too large for rules");
    }
    std::map<Effect, Positions> effects;  // With the clients.
    for (size_t i = 0; i < clients_.size(); ++i) {
      std::map<Effect, size_t> counts;
      for (const PostfixRestrictions* const server : clients_[i].servers) {
        for (const Effect& effect : EffectsOn(clients_[i], *server)) ++counts[effect];
      }
      for (const auto& [effect, count] : counts) {
        effects[effect].insert(i);
        if (count < clients_[i].servers.size()) Note(effect, "its rules apply on every listener");
      }
    }
    for (const auto& [effect, clients] : effects) Write(effect, clients);
    for (const auto& [table, from] : incomplete_) {
      rules_.Hold(from, table->unknown,
                  "an access table for your own clients is not fully imported");
    }
  }

 private:
  using Positions = std::set<size_t>;
  using Groups = std::vector<std::vector<std::string>>;  // Keys that all tables treat alike.
  struct Effect {
    std::string action;
    Positions senders;
    Positions recipients;  // Empty: all that are accepted.
    bool operator<(const Effect& other) const {
      return std::tie(action, senders, recipients) <
             std::tie(other.action, other.senders, other.recipients);
    }
  };

  // Empty: there are too many keys.
  Groups Partition(std::string_view field) const {
    std::set<const PostfixRule*> tables;
    for (const PostfixOwnClients& own : clients_) {
      for (const PostfixRestrictions* const server : own.servers) {
        for (const PostfixRule* const table : server->Tables(field)) tables.insert(table);
      }
    }
    std::set<std::string> keys = {"*"};
    for (const PostfixRule* const table : tables) {
      for (const auto& [key, action] : table->keys) keys.insert(key);
    }
    const bool has_classes = field == "recipients";
    if (has_classes) keys.insert(classes_.patterns().begin(), classes_.patterns().end());
    // One table may name the local part of an address, and another its domain.
    const std::set<std::string> named = keys;
    for (const std::string& local_part : named) {
      if (!local_part.ends_with('@')) continue;
      if (keys.size() > kCombinationsMax) return {};
      for (const std::string& domain : named) {
        if (domain.find_first_of("@*<") == std::string::npos) keys.insert(local_part + domain);
      }
    }
    Groups groups;
    std::map<std::pair<bool, std::vector<const PostfixRule*>>, size_t> positions;
    for (const std::string& key : keys) {
      std::vector<const PostfixRule*> actions;
      actions.reserve(tables.size());
      for (const PostfixRule* const table : tables) actions.push_back(table->ActionFor(key));
      const bool is_relayed = has_classes && classes_.Find(key).of != nullptr;
      const auto [place, is_new] = positions.try_emplace({is_relayed, actions}, groups.size());
      if (is_new) groups.emplace_back();
      groups[place->second].push_back(key);
    }
    return groups;
  }

  std::vector<Effect> EffectsOn(const PostfixOwnClients& own, const PostfixRestrictions& server) {
    std::map<std::pair<std::string, Positions>, Positions> senders;
    for (size_t s = 0; s < senders_.size(); ++s) {
      std::map<std::string, Positions> by_action;
      size_t accepted = 0;
      for (size_t r = 0; r < recipients_.size(); ++r) {
        const std::string& to = recipients_[r].front();
        const PostfixOutcome outcome = server.Outcome({own.network, classes_.Find(to).of != nullptr,
                                                       own.authenticated, senders_[s].front(), to});
        accepted += outcome.is_refused ? 0 : 1;
        for (const auto& [action, from] : outcome.actions) {
          by_action[action].insert(r);
          sources_.emplace(action, from);
        }
        for (const PostfixEntry& list : outcome.unchecked) {
          context_.notes.NotPossible(
              list, "its checks of host and domain names are not made for your own clients");
        }
        for (const auto& one : outcome.incomplete) {
          if (seen_.insert(one.first).second) incomplete_.push_back(one);
        }
      }
      for (auto& [action, recipients] : by_action) {
        if (!PostfixActionLine(action).empty() && recipients.size() == accepted) recipients.clear();
        senders[{action, recipients}].insert(s);
      }
    }
    std::vector<Effect> effects;
    effects.reserve(senders.size());
    for (const auto& [what, positions] : senders)
      effects.push_back({what.first, positions, what.second});
    return effects;
  }

  PostfixKeys KeysOf(const Groups& groups, const Positions& chosen,
                     const PostfixEntry& from) const {
    std::map<std::string, std::string> results;
    for (size_t i = 0; i < groups.size(); ++i) {
      for (const std::string& key : groups[i])
        results[key] = chosen.empty() || chosen.contains(i) ? "yes" : "";
    }
    return rules_.Group(results, from)["yes"];
  }

  // The lists of clients and users, for one rule each.
  std::vector<std::string> ClientLines(const Effect& effect, const Positions& chosen) {
    if (chosen.size() == clients_.size()) return {""};
    PostfixNetworkIndex index;
    for (const size_t i : chosen) {
      if (!clients_[i].authenticated) index.Add(clients_[i].network, i);
    }
    PostfixKeys networks;
    PostfixKeys others = {{"*", true}};
    for (size_t i = 0; i < clients_.size(); ++i) {
      if (clients_[i].authenticated || index.Containing(clients_[i].network).empty()) continue;
      networks[clients_[i].network.ToString()] = chosen.contains(i);
      others[clients_[i].network.ToString()] = !chosen.contains(i);
    }
    std::vector<std::string> lines;
    if (!networks.empty()) lines.push_back(PostfixKeyLines("clients", networks));
    for (size_t i = 0; i < clients_.size(); ++i) {
      if (!clients_[i].authenticated) continue;
      if (chosen.contains(i)) {
        lines.push_back(PostfixKeyLines("clients", others) + PostfixRuleLine("users", "*"));
      } else {
        Note(effect, "its rules for trusted networks also apply to users who connect from there");
      }
    }
    return lines;
  }

  void Write(const Effect& effect, const Positions& clients) {
    const PostfixEntry& from = sources_.at(effect.action);
    const PostfixKeys senders = KeysOf(senders_, effect.senders, from);
    const PostfixKeys recipients = KeysOf(recipients_, effect.recipients, from);
    if (senders.empty() || recipients.empty()) return;
    const std::string word = PostfixActionWord(effect.action);
    std::string action = PostfixActionLine(effect.action);
    if (word == "prepend" && !effect.recipients.empty()) {
      return Note(effect, "no header field is added for only some recipients");
    }
    if (action.empty() && word != "reject") {
      const bool has_local_parts =
          std::ranges::any_of(recipients, [](const auto& key) { return key.first.ends_with('@'); });
      if (clients.size() == clients_.size() && effect.senders.size() == senders_.size() &&
          !has_local_parts) {
        return rules_.Hold(from, recipients, format("a rule cannot {} mail", word));
      }
      Note(effect, format("a rule cannot {} mail, so it refuses this mail", word));
    }
    if (action.empty()) {
      const std::string text = word == "reject" ? PostfixActionText(effect.action) : "";
      action = "  reject: true\n" + (text.empty() ? "" : PostfixRuleLine("text", text));
    }
    const std::string fields =
        PostfixKeyLines("senders", senders) + PostfixKeyLines("recipients", recipients) + action;
    // A list of refused senders is a spam filter, which must not stop all mail if it is too long.
    const bool is_optional =
        word == "prepend" || word == "bcc" || (word == "reject" && !senders.contains("*"));
    for (const std::string& lines : ClientLines(effect, clients)) {
      rules_.Add(from, lines + fields, is_optional ? PostfixKeys() : recipients);
    }
    TellUnmappedPostfixAction(context_, from, effect.action);
    if (word == "redirect" && !effect.recipients.empty()) {
      Note(effect, "REDIRECT for one recipient leaves the others of the message alone");
    }
    if (std::ranges::any_of(
            clients, [this](size_t i) { return node::IsLoopback(clients_[i].network.base); })) {
      context_.notes.NotPossible(
          {"sendmail", "", "", 0},
          format("the rules from {} also apply to its mail, as to any client on loopback",
                 from.name));
    }
  }

  void Note(const Effect& effect, std::string_view text) const {
    context_.notes.NotPossible(sources_.at(effect.action), text);
  }

  const PostfixContext& context_;
  const PostfixClasses& classes_;
  const std::vector<PostfixOwnClients>& clients_;
  PostfixMailRules& rules_;
  const Groups senders_;
  const Groups recipients_;
  std::map<std::string, PostfixEntry> sources_;  // The first list with each action.
  std::vector<std::pair<const PostfixRule*, PostfixEntry>> incomplete_;
  std::set<const PostfixRule*> seen_;  // The same tables.
};

}  // namespace

void ConvertPostfixAccessRules(const PostfixContext& context, const PostfixClasses& classes,
                               const std::vector<PostfixOwnClients>& clients,
                               PostfixMailRules* rules) {
  AccessRuleConverter(context, classes, clients, rules).Convert();
}

}  // namespace holdfast::cli
