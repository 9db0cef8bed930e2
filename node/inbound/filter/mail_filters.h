// node/inbound/filter/mail_filters.h
// MailFilters gives each SMTP session its FilterChain, and watches the policy's milters and policy
// servers.
//
// A milter is down when a probe cannot connect and negotiate. A failure with one message only
// causes a probe, so that a sender cannot make the node unready. While a milter with `when_down:
// TEMPFAIL` is down, the node reports that it is not ready. Sessions always try the milter.
//
// A policy server is down when a probe cannot connect. Only one on this machine makes the node
// unready: a shared one would take all nodes out of service.
//
// Either is a Problem while it is down, and also while all its real requests fail. The latter
// leaves the node ready, because a node without clients would never see the repair.
//
// Threads:  thread-safe. Probes run on `executor`.
// Lifetime: outlives every session, and is destroyed after the executor has stopped. What Parts
//           refers to outlives it.
// Limits:   one probe at a time for each of them: at its interval, or at each Tick() while it is
//           down. Without any it starts no thread and no probe.
#pragma once

#include <absl/time/time.h>

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/clock.h"
#include "node/common/metrics.h"
#include "node/inbound/filter/filter_chain.h"
#include "node/inbound/filter/policy_servers.h"
#include "node/replication/control/policy.h"
#include "node/replication/env/node_env.h"
#include "node/replication/env/node_health.h"
#include "smtp/server/session_check.h"

namespace holdfast::node {

class MailFilters final : public smtp::SessionCheckSource {
 public:
  static constexpr absl::Duration kProbeInterval = absl::Seconds(10);
  // Longer, because each connection may start a process.
  static constexpr absl::Duration kPolicyServerProbeInterval = absl::Minutes(1);

  struct Parts : NodeEnv {
    const NodeSettings& settings;
    boost::asio::any_io_executor executor;
    // As in FilterServices.
    std::function<std::set<std::string>()> cluster_names;
  };

  explicit MailFilters(const Parts& parts);

  std::unique_ptr<smtp::SessionCheck> Open(const smtp::ClientFacts& client, bool trusted,
                                           const boost::asio::any_io_executor& executor) override;
  bool NeedsClientName() const override { return true; }

  PolicyServers& policy_servers() { return policy_servers_; }

  // About once a second.
  void Tick();

 private:
  struct Watch {
    FilterEntry filter;
    std::optional<smtp::MilterClientOptions> milter;  // Absent: it is a policy server.
    bool probing = false;
    absl::Duration next_probe = -absl::InfiniteDuration();  // On Clock::SinceBoot().
    std::string failure;                                    // Empty: it is up.
  };

  void StartProbes();
  // Adds it to `watches_`, with its state in `before`.
  void AddWatch(const FilterEntry& filter, std::optional<smtp::MilterClientOptions> milter,
                const std::vector<std::shared_ptr<Watch>>& before);
  boost::asio::awaitable<void> Probe(std::shared_ptr<Watch> watch);
  void Publish();

  NodeHealth& health_;
  const Clock& clock_;
  const boost::asio::any_io_executor executor_;
  FilterServices services_;
  Gauge& down_;
  const bool store_only_;
  PolicyServers policy_servers_;
  Gauge& policy_servers_down_;
  std::atomic<bool> watching_{false};
  std::vector<std::shared_ptr<Watch>> watches_;  // Only on `executor_`.
};

}  // namespace holdfast::node
