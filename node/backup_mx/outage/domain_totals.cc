#include "node/backup_mx/outage/domain_totals.h"

namespace holdfast::node {

void DomainTotals::Set(const std::string& destination, const std::string& domain,
                       const QueuedMail& mail) {
  if (const auto former = owners_.extract(destination)) {
    Remove(destination, former.mapped());
    if (former.mapped() != domain) Report(former.mapped());
  }
  if (mail.messages > 0) {
    owners_.emplace(destination, domain);
    Domain& sum = domains_[domain];
    sum.total += mail;
    sum.destinations.emplace(destination, mail);
    sum.oldest.insert(mail.oldest);
  }
  Report(domain);
}

std::vector<std::string> DomainTotals::DestinationsOf(const std::string& domain) const {
  std::vector<std::string> names = {domain};
  const auto found = domains_.find(domain);
  if (found == domains_.end()) return names;
  for (const auto& [name, mail] : found->second.destinations) {
    if (name != domain) names.push_back(name);
  }
  return names;
}

void DomainTotals::Remove(const std::string& destination, const std::string& domain) {
  Domain& sum = domains_.at(domain);
  const QueuedMail mail = sum.destinations.extract(destination).mapped();
  if (sum.destinations.empty()) {
    domains_.erase(domain);
    return;
  }
  sum.total.messages -= mail.messages;
  sum.total.bytes -= mail.bytes;
  sum.total.recipients -= mail.recipients;
  sum.oldest.erase(sum.oldest.find(mail.oldest));
  sum.total.oldest = *sum.oldest.begin();
}

void DomainTotals::Report(const std::string& domain) {
  const auto found = domains_.find(domain);
  changed_(domain, found == domains_.end() ? QueuedMail() : found->second.total);
}

}  // namespace holdfast::node
