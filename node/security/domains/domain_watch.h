// node/security/domains/domain_watch.h
// DomainWatch runs the checks of domain_check.h. Once a day the control group's leader checks all
// sending domains: those with a DKIM key, and those that users and clients may send as. The result
// is a replicated record, so it appears in every node's status and metrics, and the next check can
// detect changes. Checks requested by an operator update the same record.
//
// Threads:  thread-safe. Check() waits for DNS and the log.
// Lifetime: everything in Parts outlives it. Call Stop() before the io contexts stop, and destroy
//           it before them.
// Limits:   kDomainsMax domains per check.
#pragma once

#include <absl/time/time.h>

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/context.h"
#include "base/status.h"
#include "node/common/dns_batch_resolver.h"
#include "node/common/https_client.h"
#include "node/common/problem.h"
#include "node/replication/control/policy.h"
#include "node/replication/env/duties.h"
#include "node/replication/records/record_store.h"
#include "node/security/domains/domain_check.h"
#include "node/security/domains/domain_notes.h"

namespace holdfast::node {

struct DomainReports {
  std::vector<DomainReport> domains;
  std::vector<Finding> nodes;
};

class DomainWatch {
 public:
  static constexpr size_t kDomainsMax = 100;
  static constexpr absl::Duration kInterval = absl::Hours(24);
  // Delay after startup, which gives the operator of a new cluster time to publish records.
  static constexpr absl::Duration kFirstAfter = absl::Minutes(30);

  struct Parts {
    RecordStore& records;
    const PolicyHolder& policy;
    const Clock& clock;
    DnsBatchResolver& dns;
    HttpsClient& https;
    // Whether this node runs the periodic check.
    std::function<ClusterIdentity()> identity;
  };
  explicit DomainWatch(Parts parts);
  ~DomainWatch();

  void AddDuty(Duties& duties);
  // `from`: a domain that is about to be used in From addresses, even if it is a return domain.
  absl::StatusOr<DomainReports> Check(const std::vector<std::string>& domains,
                                      const std::string& actor, std::string_view from = "");
  ClusterIdentity Identity() const { return parts_.identity(); }
  // CheckNodes(), if the default route or that of a sender delivers directly.
  std::vector<Finding> CheckSources(smtp::DnsNotes& dns) const;
  // Runs `check` until it has all DNS answers. False if the node is stopping.
  bool Resolve(const std::function<void(smtp::DnsNotes&)>& check) const;
  // All sending domains and return domains, sorted.
  std::vector<std::string> Sending() const;
  // Cancels a check in progress.
  void Stop();

 private:
  void InspectAll();
  absl::StatusOr<DomainReports> Look(const std::vector<std::string>& domains,
                                     std::string_view from = "");
  // Fetches the MTA-STS policies that are needed. False if none is, or if the node is stopping.
  bool FetchPolicies(const ClusterIdentity& identity, smtp::DnsNotes& notes,
                     std::vector<DomainFacts>* facts);
  // Commits and logs changes. `all`: `reports` covers all sending domains.
  absl::Status Remember(const std::vector<DomainReport>& reports, bool all,
                        const std::string& actor);

  const Parts parts_;
  std::atomic<bool> stopping_{false};
  ThreadContext context_;
};

// The sorted domains of the cluster's DKIM keys and of the senders allowed to users and clients.
std::vector<std::string> SendingDomains(const RecordSnapshot& records,
                                        const PolicySettings& policy);
// One for all domains that failed the last check.
std::vector<Problem> DomainProblems(const RecordSnapshot& records);
uint32_t DomainsWithProblems(const RecordSnapshot& records);

}  // namespace holdfast::node
