#include "node/bulk/mailing/mailing_rules.h"

#include "node/inbound/submit/envelope_codec.h"
#include "node/replication/env/node_health.h"

namespace holdfast::node {

MailingRules::MailingRules(const NodeEnv& env, const std::string& client, const std::string& user,
                           const smtp::Path& from)
    : policy_(env.policy.Current()),
      accounts_(env.health.local_accounts()),
      from_(from),
      rules_(policy_->settings(), {smtp::IpAddress::Parse(client), user}, from),
      message_(rules_.ForMessage()) {}

void MailingRules::AddTo(command::Envelope* envelope) const {
  if (message_.rules.empty()) return;
  command::AppliedRules& rules = *envelope->mutable_rules();
  for (const MailRule* rule : message_.rules) rules.add_names(rule->name);
  if (message_.sender) rules.set_original_sender(from_.mailbox());
  const smtp::HeaderEdits& header = message_.header;
  if (!header.from.empty()) envelope->set_from_address(from().mailbox());
  rules.set_new_from(header.from);
  rules.mutable_removed_fields()->Assign(header.removed.begin(), header.removed.end());
  rules.mutable_added_fields()->Assign(header.added.begin(), header.added.end());
}

absl::Status MailingRules::ApplyTo(command::MailingRecipient* recipient) const {
  if (policy_->routes_by_address())
    recipient->set_destination(
        policy_->DestinationOf(recipient->address(), recipient->destination()));
  if (rules_.empty()) return absl::OkStatus();
  const smtp::Path original = MailboxPath(recipient->address());
  const RecipientActions actions = rules_.ForRecipient(original);
  if (actions.rejection) return absl::InvalidArgumentError(*actions.rejection);
  if (actions.rules.empty()) return absl::OkStatus();
  command::AppliedRules& rules = *recipient->mutable_rules();
  for (const MailRule* rule : actions.rules) rules.add_names(rule->name);
  const auto add = [&](const smtp::Path& to, bool is_copy) {
    AddRecipient(*policy_, accounts_.Resolve(*policy_, to), is_copy,
                 recipient->mutable_delivered_to());
  };
  for (const smtp::Path& to : actions.redirects) add(to, /*is_copy=*/false);
  for (const command::Recipient& to : recipient->delivered_to()) {
    command::AppliedRules::Redirect& redirect = *rules.add_redirects();
    redirect.set_from(recipient->address());
    redirect.set_to(to.address());
  }
  if (actions.redirects.empty()) add(original, /*is_copy=*/false);
  for (const smtp::Path& to : actions.copies) add(to, /*is_copy=*/true);
  return absl::OkStatus();
}

}  // namespace holdfast::node
