// node/inbound/checks/blocklists.h
// Blocklists looks up untrusted clients in the policy's DNS blocklists (RFC 5782) when they
// connect, and refuses their recipients if they are listed. Postmaster and the policy's exceptions
// pass. A list that does not answer in time lists nobody.
//
// No list may contain 127.0.0.1 (RFC 5782 5). One that answers for it has expired, or refuses our
// queries, and is disabled on this node until that ends. The address is tested periodically and
// before each refusal, so such a list causes no refusal in between.
//
// A zone may contain an access key. Zones, and resolver errors that may quote them, appear in no
// reply, log line or metric.
//
// Threads:  thread-safe.
// Lifetime: as InboundDns. The policy and the registry outlive it, and the registry is not rendered
//           after it is destroyed.
#pragma once

#include <absl/status/statusor.h>
#include <absl/time/time.h>

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "node/common/metrics.h"
#include "node/config/blocklist_settings.h"
#include "node/inbound/checks/inbound_dns.h"
#include "node/replication/control/policy.h"
#include "node/replication/env/node_env.h"
#include "smtp/server/session_check.h"

namespace holdfast::node {

enum class BlocklistAnswer {
  kNoAnswer,
  kNotListed,
  kListed,
  kIgnoredCode,   // An answer that is not among the list's `codes`, such as an error code.
  kListsEveryone  // It also answers for 127.0.0.1.
};

// Pure. The result is final only if `dns` has no open questions afterwards.
BlocklistAnswer AskBlocklist(const Blocklist& list, std::string_view zone,
                             const smtp::IpAddress& client, smtp::DnsNotes& dns);

class Blocklists final : public smtp::SessionCheckSource {
 public:
  static constexpr absl::Duration kTestInterval = absl::Minutes(1);

  struct Parts : NodeEnv {
    // Thread-safe and quick.
    std::function<absl::StatusOr<std::string>(const std::string& name)> read_secret;
    boost::asio::any_io_executor executor;
    ResolverFactory make_resolver;
  };
  explicit Blocklists(Parts parts);

  // About once a second: follows changes of secrets, and tests the lists that are due.
  void Tick();

  std::unique_ptr<smtp::SessionCheck> Open(const smtp::ClientFacts& client, bool trusted,
                                           const boost::asio::any_io_executor& executor) override;

 private:
  struct ListState {
    std::string zone;     // Empty: the secret does not yield one.
    std::string problem;  // Why the list is disabled. Empty: it is in use.
    absl::Duration next_test = -absl::InfiniteDuration();  // On Clock::SinceBoot().
    std::map<BlocklistAnswer, uint64_t> answers;
  };

  void Follow(const std::shared_ptr<const BlocklistSettings>& settings)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  absl::StatusOr<std::string> ZoneOf(const Blocklist& list) const;
  void Test(const Blocklist& list, const std::string& zone);
  // Counts the answer for a client, or records the result of a test.
  void Record(const std::string& name, const std::string& zone, BlocklistAnswer answer,
              bool is_test);
  std::vector<MetricSample> DisabledSamples() const;
  std::vector<MetricSample> LookupSamples() const;

  const Parts parts_;
  InboundDns dns_;
  mutable Mutex mutex_;
  std::shared_ptr<const BlocklistSettings> settings_ ABSL_GUARDED_BY(mutex_);
  std::map<std::string, ListState> lists_
      ABSL_GUARDED_BY(mutex_);  // Those of `settings_`, by name.
};

}  // namespace holdfast::node
