// node/security/mta_sts/sts_policy_cache.h
// StsPolicyCache caches the MTA-STS policies of destinations and decides when StsPolicyFetcher
// fetches one. Fetched policies are replicated through the control group, so they reach all nodes,
// including new ones, and survive restarts and the loss of the node that fetched them.
//
// They are stored as plain rows of the control group. Records would not do: they are reloaded in
// full at each change, audited and backed up, while policies are third-party data and may number
// tens of thousands. Files would need their own format and replication. Rows cost one small entry
// per second at most, and only about one destination in fifty has a policy.
//
// Threads:  thread-safe; no clock and no I/O.
// Limits:   see Limits. Evicts by earliest expiry, or by size when the byte limit is exceeded.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "base/status.h"
#include "node/security/mta_sts/https_reach.h"
#include "node/security/mta_sts/sts_policy.h"

namespace holdfast::node {

enum class StsStep {
  kGoOn,         // No fetch is needed.
  kFetch,        // Fetch; mail waits briefly for the result.
  kFetchBehind,  // Fetch in the background; mail uses the cached policy.
};

class StsPolicyCache {
 public:
  struct Limits {
    size_t policies = 50'000;
    size_t bytes = size_t{64} << 20;
    size_t tries = 20'000;
  };
  // Backoff after a failed fetch; doubles each time.
  static constexpr absl::Duration kRetryMin = StsPolicy::kAgeMin;
  static constexpr absl::Duration kRetryMax = absl::Hours(4);
  // Background refresh stops once a policy has been unused for its max_age plus this time.
  static constexpr absl::Duration kUnusedMax = absl::Hours(30 * 24);

  // A row of the control group. A row without a value is a deletion.
  using Row = std::pair<std::string, std::optional<std::string>>;

  StsPolicyCache() : StsPolicyCache(Limits()) {}
  explicit StsPolicyCache(const Limits& limits) : limits_(limits) {}

  // Null if no policy is cached, or if it has expired.
  std::shared_ptr<const StsPolicy> Find(const std::string& domain, absl::Time now) const;

  // Reports the id in the domain's TXT record; empty if there is none or the lookup failed.
  StsStep OnRecord(const std::string& domain, const std::string& id, absl::Time now);
  // Reports the result of a fetch. `for_mail`: see StsPolicy::wanted. Returns true if the failure
  // should be logged.
  bool OnFetched(const std::string& domain, const std::string& id, bool for_mail,
                 const absl::StatusOr<smtp::MtaStsPolicy>& fetched, absl::Time now);
  // Reports whether the policy server was reachable.
  HttpsReach::Transition OnAnswer(const std::string& domain, bool reached, absl::Time now);

  // Up to `max` recently used policies that expire soon and need a background refresh, in name
  // order. `after` is the cursor; empty means the beginning.
  std::vector<std::string> Ending(absl::Time now, size_t max, std::string* after) const;
  // Drops expired policies, with their replicated rows.
  void DropEnded(absl::Time now);
  // Changes not yet replicated, up to about `bytes_max`.
  std::vector<Row> TakeUnsaved(size_t bytes_max);
  // Puts back rows whose proposal failed.
  void KeepUnsaved(const std::vector<Row>& rows);

  // Loads all of the control group's rows, or those that changed.
  void OnAllRows(const std::vector<Row>& rows);
  void OnRows(const std::vector<Row>& rows);

  size_t size() const;

 private:
  struct Known {
    std::shared_ptr<const StsPolicy> policy;
    size_t bytes = 0;
  };
  struct Try {
    std::string id;
    int failures = 0;  // 0 after a success.
    absl::Time next;
  };

  // Null if there is no unexpired policy.
  const StsPolicy* Current(const std::string& domain, absl::Time now) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void NoteTry(const std::string& domain, const std::string& id, bool failed, absl::Time now)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Put(const std::string& domain, StsPolicy policy) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Forget(const std::string& domain) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void MakeRoom() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void TakeRow(const Row& row) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const Limits limits_;
  mutable Mutex mutex_;
  std::map<std::string, Known> known_ ABSL_GUARDED_BY(mutex_);
  size_t bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  std::map<std::string, Try> tries_ ABSL_GUARDED_BY(mutex_);
  std::set<std::string> unsaved_ ABSL_GUARDED_BY(mutex_);  // Domains whose row is out of date.
  HttpsReach reach_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::node
