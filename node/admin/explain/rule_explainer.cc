#include "node/admin/explain/rule_explainer.h"

#include <fmt/ranges.h>

#include <algorithm>

#include "base/text.h"

namespace holdfast::node {
namespace {

constexpr size_t kUnevaluatedRulesMax = 10;

// `is_first` is cleared by the first rewrite, and `is_first_redirect` by the first redirect.
std::string EffectsOf(const MailRule& rule, bool* is_first, bool* is_first_redirect) {
  std::vector<std::string> effects;
  const auto add = [&effects](std::string_view verb, const smtp::Path& path) {
    effects.push_back(format("{} {}@{}", verb, path.local_part, path.domain));
  };
  if (rule.rejection) effects.push_back("rejects it with 550 5.7.1 " + *rule.rejection);
  if (rule.sender && std::exchange(*is_first, false)) add("rewrites the sender to", *rule.sender);
  if (!rule.redirects.empty() && std::exchange(*is_first_redirect, false)) {
    for (const smtp::Path& to : rule.redirects) add("redirects it to", to);
  }
  for (const smtp::Path& to : rule.copies) add("copies it to", to);
  for (const std::string& name : rule.header.removed) effects.push_back("removes " + name);
  for (const std::string& field : rule.header.added) effects.push_back("adds " + field);
  if (rule.hides_client) effects.emplace_back("hides the client");
  return format("{} (line {}) {}", rule.name, rule.line, fmt::join(effects, "; "));
}

// What a rule with rewrite_in does if From and To have the envelope's addresses; empty for nothing.
std::string AddressEffectsOf(const MailRule& rule, const MessageActions& message,
                             const smtp::Path& sender, const smtp::Path& recipient) {
  const smtp::AddressRewrite& to = *rule.each_address;
  std::vector<std::string_view> places;
  if (std::ranges::contains(message.rules, &rule)) places.emplace_back("MAIL FROM");
  for (const std::string_view name : {"From", "Sender", "Reply-To", "To", "Cc"}) {
    const smtp::AddressField& field = *smtp::FindAddressField(name);
    const smtp::Path& address = field.role == smtp::AddressRole::kSender ? sender : recipient;
    if (message.header.Find(field, address) == &to) places.push_back(name);
  }
  if (places.empty()) return "";
  return format("{} (line {}) rewrites the address in {} to {}", rule.name, rule.line,
                fmt::join(places, ", "), to.address);
}

}  // namespace

RuleExplanation ExplainRules(const PolicySettings& policy, const RuleClient& client,
                             const std::optional<std::string>& sender,
                             const smtp::Path& recipient) {
  RuleExplanation result{{}, false, recipient, sender};
  if (policy.rules == nullptr) return result;
  const smtp::Path from = MailboxPath(sender.value_or("any@sender.invalid"));
  const MatchingRules rules(policy, client, from);
  const RecipientActions to = rules.ForRecipient(recipient);
  const MessageActions message = to.rejection ? MessageActions() : rules.ForMessage();
  result.is_rejected = to.rejection.has_value();
  if (!to.redirects.empty()) result.recipient = to.redirects.front();
  if (message.sender) result.sender = message.sender->mailbox();
  const std::vector<std::string> keys = AccessKeysOf(recipient, policy.recipient_delimiter);
  std::vector<std::string> unevaluated;
  bool is_first = true;
  bool is_first_redirect = true;
  for (const MailRule& rule : policy.rules->all) {
    std::string effects = rule.each_address ? AddressEffectsOf(rule, message, from, recipient) : "";
    if (!effects.empty()) {
      result.lines.push_back(std::move(effects));
      continue;
    }
    if (std::ranges::count(to.rules, &rule) + std::ranges::count(message.rules, &rule) > 0) {
      result.lines.push_back(EffectsOf(rule, &is_first, &is_first_redirect));
      continue;
    }
    const char* const missing = !client.address && !rule.clients.empty()     ? "--client"
                                : !sender && !rule.senders.empty()           ? "--from"
                                : client.user.empty() && !rule.users.empty() ? "--user"
                                                                             : nullptr;
    if (missing != nullptr && rule.recipients.Matches(keys) &&
        unevaluated.size() < kUnevaluatedRulesMax)
      unevaluated.push_back(format("{} (with {})", rule.name, missing));
  }
  if (!unevaluated.empty())
    result.lines.push_back(format("may also apply: {}", fmt::join(unevaluated, ", ")));
  if (result.lines.empty()) result.lines.emplace_back("none applies");
  return result;
}

}  // namespace holdfast::node
