#include "node/replication/env/local_accounts.h"

#include "node/config/mail_rules.h"
#include "node/replication/control/hosted_domains.h"
#include "node/replication/control/policy.h"
#include "smtp/dns/public_suffix.h"
#include "smtp/protocol/address_extension.h"

namespace holdfast::node {
namespace {

constexpr size_t kLocalHostsMax = 100;

// A relay may be named after a domain that has mailboxes elsewhere.
bool MayHaveMailboxes(const PolicySnapshot& policy, const std::string& domain) {
  const PolicySettings& settings = policy.settings();
  return settings.relay_domains.contains(domain) || settings.routes.contains(domain) ||
         policy.hosted_domains()->Find(domain) != nullptr ||
         MailboxPath(settings.postmaster_address).domain_key == domain ||
         (domain.contains('.') && smtp::OrganisationalDomain(domain) == domain);
}

}  // namespace

void LocalAccounts::AddHost(std::string_view hostname) {
  const MutexLock lock(mutex_);
  if (!hostname.empty() && hosts_.size() < kLocalHostsMax)
    hosts_.insert(smtp::ToLowerAscii(hostname));
}

bool LocalAccounts::IsHost(const std::string& domain) const {
  const MutexLock lock(mutex_);
  return hosts_.contains(domain);
}

bool LocalAccounts::Contains(const PolicySnapshot& policy, const smtp::Path& recipient) const {
  const PolicySettings& settings = policy.settings();
  if (!settings.root_to_postmaster || settings.postmaster_address.empty()) return false;
  const std::string& domain = recipient.domain_key;
  // At the next hop, "localhost" would be another machine.
  if (domain == "localhost" || domain == "localhost.localdomain")
    return !settings.relay_domains.contains(domain);
  const bool is_node = IsHost(domain);
  if (domain == settings.mail_name || (!is_node && !settings.own_names.contains(domain)))
    return false;
  const std::string user = smtp::ToLowerAscii(smtp::UnquoteLocalPart(recipient.local_part));
  return smtp::WithoutExtension(user, settings.recipient_delimiter) == "root" ||
         (is_node && !MayHaveMailboxes(policy, domain));
}

smtp::Path LocalAccounts::Resolve(const PolicySnapshot& policy, const smtp::Path& recipient) const {
  return Contains(policy, recipient) ? MailboxPath(policy.settings().postmaster_address)
                                     : recipient;
}

}  // namespace holdfast::node
