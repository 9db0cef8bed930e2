#include "node/backup_mx/forwarding/late_aliases.h"

#include <algorithm>
#include <iterator>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/text.h"
#include "node/backup_mx/hosted/alias_expansion.h"
#include "node/config/mail_rules.h"
#include "node/replication/control/domain_patterns.h"
#include "node/replication/control/hosted_domains.h"

namespace holdfast::node {
namespace {

using Recipient = smtp::EnvelopeRecipient;

std::string AddressOf(const Recipient& one) {
  return format("{}@{}", one.local_part, one.destination);
}

bool MayBeLateAlias(const Recipient& one, const PolicySnapshot& policy) {
  return !one.is_checked && one.alias.empty() && policy.Accepting(one.destination) != nullptr;
}

void ForwardAddedRecipients(const smtp::Envelope& received, const PolicySnapshot& policy,
                            smtp::Envelope* filtered) {
  const auto forwarded = std::ranges::find_if(received.recipients, &Recipient::is_forwarded);
  if (forwarded == received.recipients.end()) return;
  std::set<std::string> known;  // Such as postmaster_address.
  for (const Recipient& one : received.recipients) {
    if (!one.is_forwarded) known.insert(AddressOf(one));
  }
  for (Recipient& one : filtered->recipients) {
    const bool is_outside =
        policy.Accepting(one.destination) == nullptr &&
        FindByDomain(policy.settings().relay_domains, one.destination) == nullptr;
    if (!is_outside || one.is_forwarded || known.contains(AddressOf(one))) continue;
    one.alias = forwarded->alias;
    one.is_forwarded = true;
  }
}

void AddTargets(const Recipient& alias, const Resolution& found, bool trusted,
                std::vector<Recipient>* recipients) {
  for (const smtp::Path& target : found.targets) {
    Recipient& one = recipients->emplace_back(alias);
    if (!one.orcpt) one.orcpt = smtp::OrcptFor(AddressOf(alias));
    if (&target != &found.targets.front()) one.notify = smtp::WithoutSuccess(one.notify);
    one.local_part = target.local_part;
    one.domain = target.domain;
    one.destination = target.domain_key;
    if (!found.aliases.empty()) one.alias = found.aliases.front();
    one.is_forwarded = !trusted && found.outside_domains.contains(target.domain_key);
  }
}

}  // namespace

bool MayHaveLateAliases(const smtp::Envelope& received, const smtp::Envelope& filtered,
                        const PolicySnapshot& policy) {
  const auto is_alias = [&policy](const Recipient& one) { return MayBeLateAlias(one, policy); };
  const auto is_alias_copy = [&policy](const smtp::Path& one) {
    return policy.Accepting(one.domain_key) != nullptr;
  };
  return std::ranges::any_of(filtered.recipients, is_alias) ||
         std::ranges::any_of(filtered.rules.copies, is_alias_copy) ||
         (&received != &filtered &&
          std::ranges::any_of(received.recipients, &Recipient::is_forwarded));
}

absl::StatusOr<smtp::Envelope> WithLateAliases(const smtp::Envelope& received,
                                               smtp::Envelope filtered,
                                               const PolicySnapshot& policy,
                                               const ListLookup& lookup) {
  ForwardAddedRecipients(received, policy, &filtered);
  std::vector<Recipient> recipients;
  for (Recipient& one : filtered.recipients) {
    Resolution found;
    if (MayBeLateAlias(one, policy)) {
      HOLDFAST_ASSIGN_OR_RETURN(found, ExpandAlias(MailboxPath(AddressOf(one)), policy, lookup));
    }
    if (found.aliased) {
      AddTargets(one, found, filtered.trusted, &recipients);
    } else {
      recipients.push_back(std::move(one));
    }
  }
  std::set<std::string> known;
  std::erase_if(recipients,
                [&known](const Recipient& one) { return !known.insert(AddressOf(one)).second; });
  filtered.recipients = std::move(recipients);
  for (const smtp::Path& copy : std::exchange(filtered.rules.copies, {})) {
    HOLDFAST_ASSIGN_OR_RETURN(Resolution found, ExpandAlias(copy, policy, lookup));
    std::ranges::move(found.targets, std::back_inserter(filtered.rules.copies));
  }
  return filtered;
}

}  // namespace holdfast::node
