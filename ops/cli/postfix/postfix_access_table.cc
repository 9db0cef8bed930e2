#include "ops/cli/postfix/postfix_access_table.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "base/text.h"
#include "node/config/sender_key.h"

namespace holdfast::cli {
namespace {

class AccessTableConverter {
 public:
  AccessTableConverter(const PostfixContext& context, const PostfixRule& table)
      : context_(context),
        table_(table),
        parents_match_(
            context.settings.Lists("parent_domain_matches_subdomains", "smtpd_access_maps")),
        delimiters_(context.settings.Value("recipient_delimiter")) {}

  std::map<size_t, PostfixAccessList> Convert() {
    std::vector<std::string> lost;
    for (const auto& [entry, action] : table_.rows) {
      const bool is_default = !entry.is_literal && entry.name == "*";
      if (is_default && (table_.field == "senders" || table_.field == "recipients")) continue;
      if (!AddNetworks(entry, action) && !AddName(entry, action)) lost.push_back(entry.name);
    }
    if (!lost.empty()) {
      context_.notes.NotPossible(table_.at, format("these keys of {} are not imported: {}",
                                                   table_.text, AbridgedList(lost)));
    }
    // Postfix looks up a client's address, and a local part alone, after all names.
    const auto is_last = [](const Key& key) { return key.network || key.text.ends_with('@'); };
    std::set<size_t> last_actions;
    for (const Key& key : keys_) {
      if (is_last(key)) last_actions.insert(key.action);
    }
    std::map<size_t, PostfixAccessList> lists;
    for (const Key& key : keys_) {
      std::set<size_t> overridden = ActionsAround(key);
      if (!is_last(key)) overridden.insert(last_actions.begin(), last_actions.end());
      for (const size_t action : overridden) lists[action].entries[key.text] = false;
      lists[key.action].entries[key.text] = true;
      lists[key.action].has_names |= !key.network;
    }
    return lists;
  }

 private:
  struct Key {
    std::string text;
    size_t action = 0;
    std::optional<node::Network> network = std::nullopt;
  };

  bool AddNetworks(const PostfixEntry& entry, size_t action) {
    if (table_.field != "clients") return false;
    const std::vector<node::Network> networks = PostfixClientsOfKey(entry);
    for (const node::Network& network : networks) {
      if (!IsMappedNetwork(network)) Add({network.ToString(), action, network}, entry);
    }
    return !networks.empty();
  }

  bool AddName(const PostfixEntry& entry, size_t action) {
    std::string name = entry.name;
    if (!entry.is_literal && name.starts_with('@')) name.erase(0, 1);
    if (IsAddress(name)) {
      Add({name, action}, entry);
      return true;
    }
    const bool is_parent = name.starts_with('.');
    if (!node::SenderKey(format("@{}", name.substr(is_parent ? 1 : 0))) || name.contains('[') ||
        name.find_first_not_of("0123456789.-") == std::string::npos ||
        (table_.field == "clients" && name == "unknown")) {
      return false;
    }
    if (entry.is_literal && parents_match_) {
      if (is_parent) {
        context_.notes.NoMeaning(entry,
                                 "Postfix ignores a key with a leading dot, because "
                                 "parent_domain_matches_subdomains has smtpd_access_maps");
        return true;
      }
      Add({"." + name, action}, entry);
    }
    Add({name, action}, entry);
    return true;
  }

  // A mail address, or an IP address as a HELO name.
  bool IsAddress(const std::string& name) const {
    if (table_.field == "helo_names") {
      const bool is_literal = name.starts_with('[') && name.ends_with(']');
      return node::ParseIpAddress(is_literal ? name.substr(1, name.size() - 2) : name).has_value();
    }
    if (name == "<>") return table_.field == "senders";
    if (table_.field == "clients" || name.starts_with('@') || name.starts_with("*@")) return false;
    return node::SenderKey(name.ends_with('@') ? name + "a.example" : name).has_value();
  }

  void Add(Key key, const PostfixEntry& entry) {
    // In a table that is not indexed, the first line that matches counts.
    if (!entry.is_literal && !ActionsAround(key).empty()) return;
    const bool is_new = key.network ? networks_.Add(*key.network, key.action)
                                    : names_.emplace(key.text, key.action).second;
    if (is_new) keys_.push_back(std::move(key));
  }

  // The actions of the keys that match all that `key` matches.
  std::set<size_t> ActionsAround(const Key& key) const {
    if (key.network) {
      const std::vector<size_t> around = networks_.Containing(*key.network);
      return {around.begin(), around.end()};
    }
    std::vector<std::string> wider =
        PostfixDomainKeys(key.text.substr(key.text.rfind('@') + 1), false);
    wider.push_back(node::SenderKeyWithoutExtension(key.text, delimiters_));
    std::set<size_t> actions;
    for (const std::string& name : wider) {
      if (const auto found = names_.find(name); found != names_.end())
        actions.insert(found->second);
    }
    return actions;
  }

  const PostfixContext& context_;
  const PostfixRule& table_;
  const bool parents_match_;
  const std::string delimiters_;
  std::vector<Key> keys_;
  PostfixNetworkIndex networks_;  // Both give the action.
  std::map<std::string, size_t> names_;
};

}  // namespace

std::map<size_t, PostfixAccessList> ConvertPostfixAccessTable(const PostfixContext& context,
                                                              const PostfixRule& table) {
  return AccessTableConverter(context, table).Convert();
}

std::vector<node::Network> PostfixClientsOfKey(const PostfixEntry& entry) {
  std::string key = entry.name;
  if (entry.is_literal) {
    if (key.find_first_of("/![") != std::string::npos) return {};
    // "10.1" is 10.1.0.0/16.
    const auto octets = std::count(key.begin(), key.end(), '.') + 1;
    if (IsIpv4Text(key) && octets < 4) {
      for (auto i = octets; i < 4; ++i) key += ".0";
      key += format("/{}", 8 * octets);
    }
  } else if (key == "*") {
    return {WholeFamily(true), WholeFamily(false)};
  }
  const bool is_negated = key.starts_with('!');
  const std::optional<node::Network> network = ReadPostfixNetwork(key.substr(is_negated ? 1 : 0));
  if (!network) return {};
  if (!is_negated) return {*network};
  std::vector<node::Network> rest;
  SubtractNetwork(WholeFamily(network->is_ipv4), *network, &rest);
  return rest;
}

}  // namespace holdfast::cli
