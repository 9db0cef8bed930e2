#include "node/config/mail_rules.h"

#include <algorithm>
#include <utility>

#include "node/config/stream_settings.h"

namespace holdfast::node {
namespace {

smtp::Path CompletedPath(smtp::Path target, const smtp::Path& original) {
  if (target.local_part.empty()) target.local_part = original.local_part;
  return target;
}

bool IsAtReturnDomain(const PolicySettings& policy, const smtp::Path& sender) {
  return std::ranges::any_of(policy.streams->by_name, [&sender](const auto& one) {
    return one.second.return_domain == sender.domain_key;
  });
}

void AddFieldEdits(const smtp::HeaderEdits& later, smtp::HeaderEdits* all) {
  for (const std::string& pattern : later.removed) {
    all->removed.push_back(pattern);
    std::erase_if(all->added, [&pattern](std::string_view field) {
      return smtp::MatchesFieldName(pattern, field.substr(0, field.find(':')));
    });
  }
  all->added.insert(all->added.end(), later.added.begin(), later.added.end());
}

}  // namespace

MatchingRules::MatchingRules(const PolicySettings& policy, const RuleClient& client,
                             smtp::Path sender)
    : policy_(&policy), sender_(std::move(sender)), is_cluster_(client.is_cluster) {
  if (policy.rules == nullptr) return;
  const std::vector<std::string> users = {std::string(client.user)};
  const std::vector<std::string> senders = AccessKeysOf(sender_, policy.recipient_delimiter);
  for (const MailRule& rule : policy.rules->all) {
    const bool names_client = !rule.clients.empty() || !rule.users.empty();
    if (is_cluster_ && (rule.rejection || (names_client && !client.address))) continue;
    const auto by_address = client.address ? rule.clients.Find(*client.address) : std::nullopt;
    if (by_address.value_or(rule.clients.matches_others) && rule.users.Matches(users) &&
        rule.senders.Matches(senders))
      matching_.push_back(&rule);
  }
}

MessageActions MatchingRules::ForMessage() const {
  MessageActions actions;
  actions.header.sets_reply_to = !is_cluster_;
  bool is_rewritten = false;
  for (const MailRule* rule : matching_) {
    const bool rewrites = rule->sender && !std::exchange(is_rewritten, true);
    if (rewrites) actions.header.from = rule->header.from;
    if (rewrites && !sender_.is_null() && !IsAtReturnDomain(*policy_, sender_))
      actions.sender = CompletedPath(*rule->sender, sender_);
    AddFieldEdits(rule->header, &actions.header);
    actions.hides_client |= rule->hides_client;
    if (rewrites || rule->hides_client || !rule->header.removed.empty() ||
        !rule->header.added.empty())
      actions.rules.push_back(rule);
  }
  return actions;
}

const MailRule* MatchingRules::FirstRestriction() const {
  const auto found = std::ranges::find_if(
      matching_, [](const MailRule* rule) { return rule->rejection || !rule->redirects.empty(); });
  return found == matching_.end() ? nullptr : *found;
}

RecipientActions MatchingRules::ForRecipient(const smtp::Path& recipient) const {
  RecipientActions actions;
  std::vector<std::string> keys;
  for (const MailRule* rule : matching_) {
    const bool redirects = !rule->redirects.empty() && actions.redirects.empty();
    const bool copies = !rule->copies.empty() && !is_cluster_;
    if (!rule->rejection && !redirects && !copies) continue;
    if (keys.empty()) keys = AccessKeysOf(recipient, policy_->recipient_delimiter);
    if (!rule->recipients.Matches(keys)) continue;
    if (rule->rejection) return {{rule}, rule->rejection, {}, {}};
    actions.rules.push_back(rule);
    for (size_t i = 0; redirects && i < rule->redirects.size(); ++i)
      actions.redirects.push_back(CompletedPath(rule->redirects[i], recipient));
    if (copies)
      actions.copies.insert(actions.copies.end(), rule->copies.begin(), rule->copies.end());
  }
  return actions;
}

std::vector<std::string> NamesOf(const std::vector<const MailRule*>& rules) {
  std::vector<std::string> names;
  names.reserve(rules.size());
  for (const MailRule* rule : rules) names.push_back(rule->name);
  return names;
}

smtp::Path MailboxPath(std::string_view address) {
  smtp::PathRules rules;
  rules.allow_utf8 = true;
  return smtp::ParseMailbox(address, rules).path.value_or(smtp::Path());
}

}  // namespace holdfast::node
