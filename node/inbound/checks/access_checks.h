// node/inbound/checks/access_checks.h
// AccessChecks applies the policy's `inbound_checks` (access_verdict.h) to each recipient of an
// untrusted client. It makes their DNS lookups, counts the matches, and logs those of checks that
// only record. It can refuse a recipient, but never accepts one that would otherwise be refused.
//
// Threads:  thread-safe.
// Lifetime: as Blocklists.
// Limits:   a lookup fails after kTimeout. A transaction makes at most three.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "node/common/metrics.h"
#include "node/inbound/checks/inbound_dns.h"
#include "node/replication/control/policy.h"
#include "smtp/server/session_check.h"

namespace holdfast::node {

struct AccessMatch;

class AccessChecks final : public smtp::SessionCheckSource {
 public:
  static constexpr absl::Duration kTimeout = absl::Seconds(10);

  AccessChecks(const PolicyHolder& policy, MetricRegistry& registry,
               const boost::asio::any_io_executor& executor, ResolverFactory make_resolver);

  std::unique_ptr<smtp::SessionCheck> Open(const smtp::ClientFacts& client, bool trusted,
                                           const boost::asio::any_io_executor& executor) override;

 private:
  class Session;
  void Record(const AccessMatch& match, const smtp::CheckQuestion& question);
  std::vector<MetricSample> Samples();

  const PolicyHolder& policy_;
  InboundDns dns_;
  Mutex mutex_;
  // By the name of the check, and the result.
  std::map<std::pair<std::string, std::string>, uint64_t> counts_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::node
