#include "node/backup_mx/forwarding/foreign_senders.h"

#include <algorithm>
#include <set>
#include <string>

#include "base/text.h"
#include "node/config/mail_rules.h"
#include "node/replication/control/domain_patterns.h"
#include "node/replication/control/policy.h"
#include "node/security/dkim/dkim_records.h"
#include "smtp/dns/public_suffix.h"

namespace holdfast::node {
namespace {

bool IsInOwnDomains(const std::set<std::string>& patterns, const std::string& domain) {
  for (size_t dot = domain.find('.'); dot != std::string::npos; dot = domain.find('.', dot + 1)) {
    if (patterns.contains(domain.substr(dot))) return true;
  }
  return patterns.contains(domain);
}

bool IsIncomingDomain(const PolicySnapshot& policy, const std::string& domain) {
  return policy.Accepting(domain) != nullptr || policy.settings().own_names.contains(domain) ||
         FindByDomain(policy.settings().relay_domains, domain) != nullptr;
}

bool IsOfOwnOrganization(const std::string& domain, const PolicySettings& settings,
                         std::string_view hostname) {
  const std::string organization = smtp::OrganisationalDomain(domain);
  const std::string names[] = {std::string(hostname), settings.mail_name,
                               MailboxPath(settings.postmaster_address).domain_key,
                               settings.forwarding->domain};
  return std::ranges::any_of(names, [&organization](const std::string& name) {
    return !name.empty() && smtp::OrganisationalDomain(smtp::ToLowerAscii(name)) == organization;
  });
}

}  // namespace

bool MayForwardForeignSender(const smtp::Envelope& envelope, const PolicySnapshot& policy) {
  const std::optional<ForwardingSettings>& forwarding = policy.settings().forwarding;
  const std::string& domain = envelope.reverse_path_key;
  if (!forwarding || !envelope.trusted || envelope.by_http || domain.empty()) return false;
  const auto has_alias = [](const smtp::EnvelopeRecipient& one) { return !one.alias.empty(); };
  if (forwarding->own_domains.empty() &&
      (!envelope.client.auth_user.empty() || std::ranges::none_of(envelope.recipients, has_alias)))
    return false;
  return !IsInOwnDomains(forwarding->own_domains, domain) && !IsIncomingDomain(policy, domain);
}

std::optional<smtp::Envelope> WithForeignSenderForwarded(const smtp::Envelope& envelope,
                                                         const PolicySnapshot& policy,
                                                         const RecordSnapshot& records,
                                                         std::string_view hostname) {
  if (!MayForwardForeignSender(envelope, policy) ||
      IsOfOwnOrganization(envelope.reverse_path_key, policy.settings(), hostname) ||
      FindSigningKey(records, envelope.reverse_path_key) != nullptr)
    return std::nullopt;
  const ForwardingSettings& forwarding = *policy.settings().forwarding;
  std::optional<smtp::Envelope> forwarded;
  for (size_t i = 0; i < envelope.recipients.size(); ++i) {
    const smtp::EnvelopeRecipient& one = envelope.recipients[i];
    if ((one.alias.empty() && forwarding.own_domains.empty()) || one.domain.empty() ||
        IsIncomingDomain(policy, one.destination))
      continue;
    const std::string address = format("{}@{}", one.local_part, one.domain);
    const std::string destination = policy.DestinationOf(address, one.destination);
    if (!policy.FirstRouteFor(destination, envelope.reverse_path).sender.empty()) continue;
    if (!forwarded) forwarded = envelope;
    forwarded->recipients[i].is_forwarded = true;
    if (one.alias.empty()) forwarded->recipients[i].alias = address;
  }
  return forwarded;
}

}  // namespace holdfast::node
