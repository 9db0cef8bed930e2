#include "ops/cli/postfix/postfix_rules.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/ascii.h"
#include "base/text.h"
#include "node/config/sender_key.h"

namespace holdfast::cli {
namespace {

// In a list, a domain hides entries like "anna@". So it is left out if it makes no difference.
void EraseNeutralDomains(std::map<std::string, std::string>* results) {
  std::vector<std::string> local_parts;
  std::multimap<size_t, std::string> domains;  // The widest first.
  for (const auto& [key, result] : *results) {
    if (key.ends_with('@')) local_parts.push_back(key);
    if (key.find_first_of("@*<") == std::string::npos) domains.emplace(key.size(), key);
  }
  for (const auto& [size, domain] : domains) {
    bool is_neutral = results->at(domain) == (*results)["*"];
    for (const std::string& wider : PostfixDomainKeys(ParentPattern(domain), false)) {
      is_neutral &= !results->contains(wider);
    }
    for (const std::string& one : local_parts) {
      is_neutral &=
          results->contains(one + domain) && results->at(one + domain) == results->at(one);
    }
    if (is_neutral) results->erase(domain);
  }
}

}  // namespace

std::vector<std::string> WiderPostfixKeys(const std::string& key, std::string_view delimiters) {
  std::vector<std::string> keys = PostfixDomainKeys(key, false);
  if (key.contains('@')) {
    const std::string plain = node::SenderKeyWithoutExtension(key, delimiters);
    keys.insert(keys.begin() + 1, plain);
    for (const std::string& one : {key, plain}) keys.push_back(one.substr(0, one.rfind('@') + 1));
  }
  keys.emplace_back("*");
  return keys;
}

std::string PostfixRuleLine(std::string_view field, std::string_view value) {
  return format("  {}: {}\n", field, PostfixQuoted(value));
}

std::string PostfixKeyLines(std::string_view field, const PostfixKeys& keys) {
  if (keys.size() == 1 && keys.contains("*")) return "";
  std::string lines;
  for (const auto& [key, is_entry] : keys) {
    lines += PostfixRuleLine(field, is_entry ? key : "!" + key);
  }
  return lines;
}

std::string PostfixActionWord(std::string_view action) {
  return LowerAscii(action.substr(0, action.find_first_of(" \t")));
}

std::string PostfixActionText(std::string_view action) {
  return std::string(Trimmed(action.substr(PostfixActionWord(action).size())));
}

std::string PostfixActionLine(std::string_view action) {
  for (const auto& [word, field] :
       {std::pair("prepend", "add_headers"), {"redirect", "redirect_to"}, {"bcc", "copy_to"}}) {
    if (PostfixActionWord(action) == word) return PostfixRuleLine(field, PostfixActionText(action));
  }
  return "";
}

void TellUnmappedPostfixAction(const PostfixContext& context, const PostfixEntry& from,
                               std::string_view action) {
  const std::string word = PostfixActionWord(action);
  if (word != "redirect" && word != "bcc") return;
  const auto tell = [&](std::string_view name, std::string_view text) {
    if (context.settings.Value(name).empty()) return;
    context.notes.NotPossible(from, format("{} {} `{}`", name, text, action));
  };
  tell("smtp_generic_maps", "is not applied to");
  if (word == "bcc") {
    for (const char* const name :
         {"canonical_maps", "recipient_canonical_maps", "virtual_alias_maps"})
      tell(name, "is not applied to");
  } else {
    for (const char* const name : {"always_bcc", "sender_bcc_maps", "recipient_bcc_maps"})
      tell(name, "makes its copies despite");
  }
}

std::map<std::string, PostfixKeys> PostfixMailRules::Group(
    std::map<std::string, std::string> results, const PostfixEntry& from) const {
  const std::string delimiters = context_.settings.Value("recipient_delimiter");
  EraseNeutralDomains(&results);
  const auto inherited = [&](const std::string& key) {
    for (const std::string& wider : WiderPostfixKeys(key, delimiters)) {
      if (wider != key && results.contains(wider)) return results.at(wider);
    }
    return std::string();
  };
  std::set<std::string> of_local_parts;  // Every domain overrides these results.
  for (const auto& [key, result] : results) {
    if (key.ends_with('@') && result != inherited(key)) of_local_parts.insert(result);
  }
  std::map<std::string, PostfixKeys> lists;
  std::vector<std::string> inexact;
  for (const auto& [key, result] : results) {
    std::set<std::string> overridden;
    if (key.find_first_of("@*<") == std::string::npos) overridden = of_local_parts;
    overridden.insert(inherited(key));
    overridden.erase(result);
    if (overridden.empty()) continue;
    if (key.contains("@.")) {
      inexact.push_back(key);
      continue;
    }
    for (const std::string& other : overridden) lists[other][key] = false;
    lists[result][key] = true;
  }
  if (!inexact.empty()) {
    context_.notes.NotPossible(
        from, format("{}: treated like other addresses in these subdomains, because a rule needs "
                     "the full address",
                     AbridgedList(inexact)));
  }
  lists.erase("");
  return lists;
}

void PostfixMailRules::Add(const PostfixEntry& from, const std::string& fields,
                           const PostfixKeys& guarded) {
  constexpr size_t kRulesMax = 1000;  // The limit of the policy.
  constexpr size_t kBytesMax = node::kConfigBytesMax / 5;
  const size_t redirect = fields.find("  redirect_to: ");
  if (redirects_all_ && redirect != std::string::npos) return;
  redirects_all_ |= redirect == 0;
  const int number = ++names_[from.name];
  const std::string name = number > 1 ? format("{}_{}", from.name, number) : from.name;
  Rule rule{format("rules {{\n{}{}}}", PostfixRuleLine("name", name), fields), from, guarded};
  if (rules_.size() == kRulesMax || bytes_ + rule.text.size() > kBytesMax) {
    return Drop(rule, "it has too many entries for the rules of a policy");
  }
  bytes_ += rule.text.size();
  rules_.push_back(std::move(rule));
}

void PostfixMailRules::Hold(const PostfixEntry& from, const PostfixKeys& recipients,
                            std::string_view why) {
  constexpr size_t kKeysMax = 500;  // Each takes a route. Then domains are held, and then all mail.
  Held held{{}, from};
  for (const auto& [key, is_entry] : recipients) {
    std::string_view wider = key;
    if (held_keys_.size() >= kKeysMax) wider.remove_prefix(key.rfind('@') + 1);
    if (held_keys_.size() >= 2 * kKeysMax) wider = "*";
    while (wider != "*" &&
           !node::ReadPolicy(format("routes {{ destination: {} }}", PostfixQuoted(wider))).ok()) {
      wider = ParentPattern(wider);
    }
    held_keys_.emplace(wider);
    if (is_entry || wider == key) held.recipients[std::string(wider)] |= is_entry;
  }
  const bool is_all = held.recipients == PostfixKeys{{"*", true}};
  context_.notes.NotPossible(
      from,
      format("{}, so {} is held: write `rules` for it, then replace held.invalid in its routes",
             why, is_all ? "ALL mail" : "this mail"));
  if (held_lists_.insert(held.recipients).second) held_.push_back(std::move(held));
}

void PostfixMailRules::Drop(const Rule& rule, std::string_view why) {
  if (rule.guarded.empty()) return context_.notes.NotPossible(rule.from, why);
  Hold(rule.from, rule.guarded, why);
}

// PostfixOutput would leave out an invalid rule too, but only when the routes are already written.
void PostfixMailRules::Write() {
  const std::string delimiter = format(
      "recipient_delimiter: {} ", PostfixQuoted(context_.settings.Value("recipient_delimiter")));
  while (!rules_.empty()) {
    std::string text = node::ReadPolicy(delimiter).ok() ? delimiter : "";
    std::vector<Rule*> by_line = {&rules_.back()};
    for (Rule& rule : rules_) {
      text += rule.text + '\n';
      by_line.insert(by_line.end(), static_cast<size_t>(std::ranges::count(rule.text, '\n')) + 1,
                     &rule);
    }
    for (const node::ConfigProblem& problem : node::ReadPolicy(text).problems) {
      Rule& rule = *by_line[std::min(static_cast<size_t>(problem.line), by_line.size() - 1)];
      Drop(rule, problem.text);
      rule.text.clear();
    }
    if (std::erase_if(rules_, [](const Rule& rule) { return rule.text.empty(); }) == 0) break;
  }
  for (const Rule& rule : rules_) {
    context_.policy.Add("Rules for the mail of trusted and authenticated clients.", rule.text,
                        rule.from);
  }
}

}  // namespace holdfast::cli
