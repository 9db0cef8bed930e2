// node/inbound/checks/sender_spf.h
// SenderSpf evaluates SPF for an untrusted client's mail to hosted domains whose profile has
// `dsn: AUTHENTICATED`. It refuses nothing. The result is stored in the envelope and later decides
// whether the sender may get a DSN (node/outbound/bounce/backscatter.h).
//
// The evaluation starts at the first such recipient, and DATA waits for its end.
//
// Threads:  thread-safe.
// Lifetime: as InboundDns. The policy outlives it.
// Limits:   after kTimeout the result is "temperror".
#pragma once

#include <absl/time/time.h>

#include <memory>
#include <utility>

#include "node/inbound/checks/inbound_dns.h"
#include "node/replication/control/policy.h"
#include "smtp/server/session_check.h"

namespace holdfast::node {

class SenderSpf final : public smtp::SessionCheckSource {
 public:
  static constexpr absl::Duration kTimeout = absl::Milliseconds(1900);

  SenderSpf(const PolicyHolder& policy, const boost::asio::any_io_executor& executor,
            ResolverFactory make_resolver)
      : policy_(policy), dns_(executor, std::move(make_resolver)) {}

  std::unique_ptr<smtp::SessionCheck> Open(const smtp::ClientFacts& client, bool trusted,
                                           const boost::asio::any_io_executor& executor) override;

 private:
  const PolicyHolder& policy_;
  InboundDns dns_;
};

}  // namespace holdfast::node
