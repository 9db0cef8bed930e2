#include "node/bulk/mailing/mailing_rules.h"

#include <algorithm>

#include "node/backup_mx/hosted/alias_expansion.h"
#include "node/inbound/submit/envelope_codec.h"
#include "node/replication/control/feature_level.h"
#include "node/replication/env/node_health.h"
#include "queue/state/mailings.h"
#include "smtp/protocol/esmtp_params.h"

namespace holdfast::node {
namespace {

// Other fields may need one; addresses do not.
constexpr std::string_view kAnyUnsubscribeUrl = "https://x";

void StoreRewrite(const smtp::MatchedAddress& match, command::AppliedRules* rules) {
  command::AppliedRules::Rewrite& stored = *rules->add_rewrites();
  stored.set_field(std::string(match.field->name));
  stored.set_from(match.address);
  stored.set_to(match.rewrite->address);
  if (match.rewrite->name) stored.set_name(*match.rewrite->name);
  stored.set_adds_reply_to(match.rewrite->adds_reply_to);
}

}  // namespace

MailingRules::MailingRules(const NodeEnv& env, const TableReader& tables, const std::string& client,
                           const std::string& user, const smtp::Path& from)
    : policy_(env.policy.Current()),
      accounts_(env.health.local_accounts()),
      tables_(tables),
      from_(from),
      rules_(policy_->settings(), {smtp::IpAddress::Parse(client), user}, from),
      message_(rules_.ForMessage()) {}

smtp::Path MailingRules::from() const {
  const smtp::AddressRewrite* const rewrite = message_.header.Find(smtp::kFromField, from_);
  const std::string& to = rewrite == nullptr ? message_.header.from : rewrite->address;
  return to.empty() ? from_ : MailboxPath(to.starts_with('@') ? from_.local_part + to : to);
}

void MailingRules::AddTo(command::Envelope* envelope) const {
  const smtp::HeaderEdits& header = message_.header;
  const smtp::AddressRewrite* const rewrite = header.Find(smtp::kFromField, from_);
  if (message_.rules.empty() && rewrite == nullptr) return;
  command::AppliedRules& rules = *envelope->mutable_rules();
  for (const MailRule* rule : message_.rules) rules.add_names(rule->name);
  if (rewrite != nullptr) {
    StoreRewrite({&smtp::kFromField, "", rewrite}, &rules);
    AddRuleName(rewrite->rule, &rules);
  }
  const bool changes_from = rewrite != nullptr || !header.from.empty();
  if (message_.sender || changes_from) rules.set_original_sender(from_.mailbox());
  if (changes_from) envelope->set_from_address(from().mailbox());
  rules.set_new_from(header.from);
  rules.mutable_removed_fields()->Assign(header.removed.begin(), header.removed.end());
  rules.mutable_added_fields()->Assign(header.added.begin(), header.added.end());
}

absl::Status MailingRules::ApplyTo(const smtp::MessageTemplate& compiled,
                                   command::MailingRecipient* recipient) const {
  const bool is_hosted = policy_->Accepting(recipient->destination()) != nullptr;
  if (policy_->routes_by_address())
    recipient->set_destination(
        policy_->DestinationOf(recipient->address(), recipient->destination()));
  if (rules_.empty() && !is_hosted) return absl::OkStatus();
  const smtp::Path original = MailboxPath(recipient->address());
  const RecipientActions actions = rules_.ForRecipient(original);
  if (actions.rejection) return absl::InvalidArgumentError(*actions.rejection);
  std::vector<smtp::MatchedAddress> matched;
  if (message_.header.rewrite_of) {
    HOLDFAST_ASSIGN_OR_RETURN(
        const std::string fields,
        compiled.RenderFields({recipient->address(), recipient->variables(), kAnyUnsubscribeUrl}));
    smtp::EditHeader(fields, message_.header, &matched);
    // From was decided, and checked against the permitted senders, for the whole mailing.
    std::erase_if(matched, [](const auto& one) { return one.field == &smtp::kFromField; });
  }
  if (actions.rules.empty() && matched.empty()) {
    HOLDFAST_ASSIGN_OR_RETURN(const Resolution found, Expand(original));
    if (!found.aliased) return absl::OkStatus();
  }
  command::AppliedRules& rules = *recipient->mutable_rules();
  for (const smtp::MatchedAddress& one : matched) {
    StoreRewrite(one, &rules);
    if (one.rewrite != message_.header.Find(smtp::kFromField, from_) &&
        !std::ranges::contains(message_.rules, one.rewrite->rule, &MailRule::name))
      AddRuleName(one.rewrite->rule, &rules);
  }
  for (const MailRule* rule : actions.rules) rules.add_names(rule->name);
  return Readdress(actions, recipient);
}

absl::StatusOr<Resolution> MailingRules::Expand(const smtp::Path& address) const {
  // An alias that the policy suppresses must end as suppressed, and not reach its targets.
  if (policy_->Suppressed(address.mailbox()) != nullptr) return UnaliasedAddress(address);
  absl::StatusOr<Resolution> found = ExpandAlias(address, *policy_, StoredLists(tables_));
  if (!absl::IsFailedPrecondition(found.status())) return found;
  // The cause may name other addresses.
  return absl::InvalidArgumentError("it leads to an invalid alias, which an operator must correct");
}

absl::Status MailingRules::Readdress(const RecipientActions& actions,
                                     command::MailingRecipient* recipient) const {
  const std::string& address = recipient->address();
  auto& delivered_to = *recipient->mutable_delivered_to();
  bool is_aliased = false;
  const auto add = [&](const smtp::Path& to, bool is_copy) -> absl::Status {
    HOLDFAST_ASSIGN_OR_RETURN(const Resolution found, Expand(accounts_.Resolve(*policy_, to)));
    for (const smtp::Path& one : found.targets) AddRecipient(*policy_, one, is_copy, &delivered_to);
    is_aliased = is_aliased || found.aliased;
    return absl::OkStatus();
  };
  for (const smtp::Path& to : actions.redirects)
    HOLDFAST_RETURN_IF_ERROR(add(to, /*is_copy=*/false));
  if (actions.redirects.empty())
    HOLDFAST_RETURN_IF_ERROR(add(MailboxPath(address), /*is_copy=*/false));
  for (command::Recipient& to : delivered_to) {
    if (actions.redirects.empty() && (!is_aliased || to.address() == address)) continue;
    if (is_aliased) to.set_orcpt(smtp::OrcptFor(address).value_or(""));
    // The message is rendered for `from`, so that no target reads the address of another.
    command::AppliedRules::Redirect& redirect = *recipient->mutable_rules()->add_redirects();
    redirect.set_from(address);
    redirect.set_to(to.address());
  }
  for (const smtp::Path& to : actions.copies) HOLDFAST_RETURN_IF_ERROR(add(to, /*is_copy=*/true));
  if (!is_aliased || recipient->ByteSizeLong() <= queue::kMailingRecipientBytesMax)
    return absl::OkStatus();
  return absl::InvalidArgumentError(
      "its alias has too many targets for a mailing; list them instead");
}

}  // namespace holdfast::node
