#include "node/backup_mx/hosted/alias_expansion.h"

#include "smtp/protocol/esmtp_params.h"

namespace holdfast::node {

Resolution UnaliasedAddress(const smtp::Path& address) {
  Resolution itself;
  itself.targets = {address};
  return itself;
}

absl::StatusOr<Resolution> ExpandAlias(const smtp::Path& address, const PolicySnapshot& policy,
                                       const ListLookup& lookup) {
  if (policy.Accepting(address.domain_key) == nullptr) return UnaliasedAddress(address);
  absl::StatusOr<Resolution> found = ResolveRecipient(address, policy, lookup);
  // An alias of only itself exempts a mailbox from a catch-all.
  if (found.ok() && found->targets == std::vector{address}) found->aliased = false;
  if (found.ok() || absl::IsFailedPrecondition(found.status())) return found;
  return MakeStatus(absl::StatusCode::kUnavailable, "the aliases cannot be read: {}",
                    Message(found.status()));
}

std::vector<command::Recipient> RecipientsOf(const command::Recipient& recipient,
                                             const Resolution& found,
                                             const PolicySnapshot& policy) {
  if (!found.aliased) return {recipient};
  command::Recipient next = recipient;
  if (next.orcpt().empty()) next.set_orcpt(smtp::OrcptFor(recipient.address()).value_or(""));
  std::vector<command::Recipient> targets;
  for (const smtp::Path& target : found.targets) {
    next.set_address(smtp::AsciiMailbox(target).value_or(target.mailbox()));
    next.set_destination(policy.DestinationOf(next.address(), target.domain_key));
    targets.push_back(next);
    // As smtp::WithoutSuccess().
    if ((next.notify() & command::NOTIFY_SUCCESS) == 0) continue;
    const uint32_t rest = next.notify() & ~uint32_t{command::NOTIFY_SUCCESS};
    next.set_notify(rest == 0 ? uint32_t{command::NOTIFY_NEVER} : rest);
  }
  return targets;
}

}  // namespace holdfast::node
