// node/inbound/filter/policy_servers.h
// PolicyServers asks the policy's `policy_servers`, in order, about each recipient that the earlier
// checks would accept. An answer can refuse or defer the recipient, or add a header field to the
// message. OK only ends the round, so it permits nothing that another check refuses.
//
// A server that fails is treated as `when_down` says until the end of the transaction. An action
// that is not supported gets 451 in any case, because the server may have meant to stop the mail.
//
// Threads:  thread-safe. A session's check runs on its io context.
// Lifetime: outlives every session. What NodeEnv refers to outlives it.
// Limits:   one connection to each server for each open transaction, and that server's timeout for
//           each answer. A message gets at most kPrependedFieldsMax fields.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "node/common/metrics.h"
#include "node/common/request_failures.h"
#include "node/config/milter_settings.h"
#include "node/replication/env/node_env.h"
#include "smtp/policy/policy_client.h"
#include "smtp/server/session_check.h"

namespace holdfast::node {

smtp::PolicyClientOptions PolicyClientOptionsOf(const FilterEntry& server, absl::Duration timeout);

class PolicyServers final : public smtp::SessionCheckSource {
 public:
  static constexpr size_t kPrependedFieldsMax = 32;

  // Sets `failure_seen`, which outlives it, whenever a server fails.
  PolicyServers(const NodeEnv& env, std::atomic<bool>& failure_seen);

  std::unique_ptr<smtp::SessionCheck> Open(const smtp::ClientFacts& client, bool trusted,
                                           const boost::asio::any_io_executor& executor) override;
  bool NeedsClientName() const override { return true; }

  // By the server's name.
  RequestFailures& failures() { return failures_; }

 private:
  class Session;
  enum Result : size_t { kAccepted, kRejected, kDeferred, kFailed, kResults };

  const PolicyHolder& policy_;
  const Clock& clock_;
  RequestFailures failures_;
  std::atomic<bool>& failure_seen_;
  // With a number, it tells a transaction from those of all nodes and their earlier processes.
  const std::string instance_prefix_;
  std::atomic<uint64_t> transactions_{0};
  std::array<Counter*, kResults> results_ = {};
};

}  // namespace holdfast::node
