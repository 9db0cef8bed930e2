// node/security/mta_sts/sts_policy_fetcher.h
// StsPolicyFetcher discovers and fetches MTA-STS policies over DNS and HTTPS when StsPolicyCache
// requires it, and replicates them to all nodes:
//
//   const std::shared_ptr<StsLookup> look = fetcher.Begin(executor, resolver, "big.example");
//   ... the attempt asks for the MX hosts meanwhile ...
//   co_await look->Wait();
//   policy = cache.Find("big.example", now);
//
// A lookup continues after its caller stops waiting, so that later mail can use the result.
//
// Threads:  Begin() and Wait() on the resolver's executor; the rest is thread-safe.
// Lifetime: everything in Parts outlives it. Destroy it after the io contexts have stopped and
//           before they are destroyed.
// Limits:   callers wait at most kPatience. A fetch is limited to kBytesMax and kFetchTime.
#pragma once

#include <absl/time/time.h>

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "node/common/https_client.h"
#include "node/common/metrics.h"
#include "node/replication/control/feature_level.h"
#include "node/replication/env/node_env.h"
#include "node/replication/groups/groups.h"
#include "node/security/mta_sts/sts_policy_cache.h"
#include "smtp/dns/resolver.h"
#include "smtp/stream/asio.h"
#include "smtp/stream/timer.h"

namespace holdfast::node {

class StsLookup {
 public:
  StsLookup(const boost::asio::any_io_executor& executor, absl::Duration patience);
  boost::asio::awaitable<void> Wait();
  void End();

 private:
  smtp::Timer timer_;
  bool ended_ = false;
};

class StsPolicyFetcher {
 public:
  static constexpr absl::Duration kPatience = absl::Seconds(5);
  static constexpr absl::Duration kFetchTime = absl::Seconds(15);
  static constexpr size_t kBytesMax = size_t{64} << 10;
  // Interval and batch size of background refreshes.
  static constexpr absl::Duration kUpkeepInterval = absl::Seconds(30);
  static constexpr size_t kUpkeepMax = 50;

  struct Parts {
    StsPolicyCache& cache;
    const Clock& clock;
    std::function<void(HttpsRequest, HttpsClient::Done)> fetch;
    absl::Duration patience = kPatience;
  };
  // `resolver` serves background refreshes, on `executor`.
  StsPolicyFetcher(Parts parts, boost::asio::any_io_executor executor,
                   std::unique_ptr<smtp::Resolver> resolver);

  // `resolver` lives as long as its executor runs.
  std::shared_ptr<StsLookup> Begin(const boost::asio::any_io_executor& executor,
                                   smtp::Resolver& resolver, const std::string& domain);
  const StsPolicyCache& cache() const { return parts_.cache; }

  // Every node replicates what it has fetched. The control group's leader refreshes the policies
  // for the whole cluster.
  void AddDuties(const NodeEnv& env);

  // Counts a host that violated the destination's policy. Returns true if it should be logged,
  // which is rate-limited per destination.
  bool NoteMismatch(const std::string& domain, bool enforced);
  void AddMetrics(MetricRegistry& registry) const;

 private:
  struct Wanted {
    std::string domain;
    std::string id;
    bool for_mail = true;
  };
  using Fetched = std::function<void(bool)>;

  boost::asio::awaitable<void> LookAt(smtp::Resolver* resolver, std::string domain, bool for_mail,
                                      std::shared_ptr<StsLookup> look);
  boost::asio::awaitable<void> Fetch(smtp::Resolver* resolver, Wanted wanted);
  // Concurrent calls for the same policy share one request.
  void Ask(const Wanted& wanted, std::vector<std::string> addresses, Fetched done);
  void TakeAnswer(const Wanted& wanted, const absl::StatusOr<HttpsAnswer>& answer);
  void Refresh(bool leads);
  void Save(const DutyPass& pass, Groups& groups);

  const Parts parts_;
  const boost::asio::any_io_executor executor_;
  const std::unique_ptr<smtp::Resolver> resolver_;
  std::atomic<uint64_t> fetched_{0};
  std::atomic<uint64_t> failed_{0};
  std::atomic<uint64_t> refused_{0};       // Mismatches in enforce mode.
  std::atomic<uint64_t> would_refuse_{0};  // Mismatches in testing mode.
  std::string upkeep_after_;
  Mutex mutex_;
  std::map<std::string, std::vector<Fetched>> under_way_ ABSL_GUARDED_BY(mutex_);
  std::map<std::string, absl::Duration> told_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::node
