// node/backup_mx/outage/domain_totals.h
// DomainTotals adds the queued mail of a hosted domain's subdomains to its own, so that they share
// its quota and count in its outages. It also knows which of these destinations have mail.
// Threads: thread-compatible. Pure.
// Limits:  one entry for each destination with mail. Set() takes logarithmic time.
#pragma once

#include <absl/time/time.h>

#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "node/backup_mx/outage/waiting_totals.h"

namespace holdfast::node {

class DomainTotals {
 public:
  explicit DomainTotals(WaitingTotals::Changed changed) : changed_(std::move(changed)) {}

  // All queued mail of `destination`, which now belongs to `domain`.
  void Set(const std::string& destination, const std::string& domain, const QueuedMail& mail);
  // The domain itself, and its subdomains that have mail.
  std::vector<std::string> DestinationsOf(const std::string& domain) const;

 private:
  struct Domain {
    QueuedMail total;
    std::map<std::string, QueuedMail> destinations;
    std::multiset<absl::Time> oldest;  // Of each destination.
  };

  void Remove(const std::string& destination, const std::string& domain);
  void Report(const std::string& domain);

  std::map<std::string, Domain> domains_;
  std::map<std::string, std::string> owners_;  // By destination.
  const WaitingTotals::Changed changed_;
};

}  // namespace holdfast::node
