// node/outbound/delivery/attempt_edges.h
// AttemptEdges is what attempts need of the world: threads, names, connections, TLS. NetworkEdges()
// makes the real one; a simulation has its own.
// Threads: made before the attempts begin. Resolvers belong to their executor.
#pragma once

#include <boost/asio/any_io_executor.hpp>
#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "base/status.h"
#include "node/common/dialogue_watches.h"
#include "node/common/io_pool.h"
#include "node/config/settings.h"
#include "node/security/dkim/dkim_keys.h"
#include "node/security/mta_sts/sts_policy_fetcher.h"
#include "node/security/outbound_auth/provider_auth_gate.h"
#include "smtp/dns/dnssec_watch.h"
#include "smtp/dns/resolver.h"
#include "smtp/stream/connector.h"
#include "smtp/stream/tls_context.h"

namespace holdfast::node {

struct LocalAddresses;

struct AttemptEdges {
  // Attempts spread over the lanes; each stays on its own.
  struct Lane {
    boost::asio::any_io_executor executor;
    std::unique_ptr<smtp::Resolver> resolver;
  };
  std::vector<Lane> lanes;
  // Of the lanes' resolvers. Null: they validate nothing.
  std::shared_ptr<smtp::DnssecWatch> dnssec;
  // Outlives all attempts.
  smtp::Connector* connector = nullptr;
  // Required by policies that want TLS.
  std::shared_ptr<const smtp::TlsContext> tls_opportunistic;
  std::shared_ptr<const smtp::TlsContext> tls_verify;
  // For logins at providers and certificates of ours. Empty: there are none.
  ReadSecret read_secret;
  // Outlives all attempts. Null: no login is by token.
  TokenSource* tokens = nullptr;
  // Outlives all attempts. Null: nothing is signed.
  DkimKeys* dkim = nullptr;
  // Outlives all attempts. Null: nobody asks for MTA-STS policies.
  StsPolicyFetcher* sts = nullptr;
  // Outlives all attempts. Null: no dialogue can be followed.
  DialogueWatches* watches = nullptr;
  // This machine's IP addresses. Empty: it has none that pools can use.
  std::function<LocalAddresses(const AttemptSettings&)> local_addresses;
  // Of what attempts draw by lot, as the order of equal hosts. Set by QueueGroups.
  uint64_t seed = 0;
};

// One more for questions that aren't about the way of mail. It believes what it hears.
absl::StatusOr<std::unique_ptr<smtp::Resolver>> MakeResolver(
    const boost::asio::any_io_executor& executor, const ResolverSettings& settings);
// The same for questions about clients and senders. Spam names many dead domains, each of which
// occupies a socket for seconds, so it has more sockets.
absl::StatusOr<std::unique_ptr<smtp::Resolver>> MakeInboundResolver(
    const boost::asio::any_io_executor& executor, const ResolverSettings& settings);
// A lane for each of the pool's threads. `test_now`: whether the name servers deliver DNSSEC is
// found out at once, else before the first mail that asks them. kInvalidArgument, kUnavailable: no
// resolver or roots.
absl::StatusOr<AttemptEdges> NetworkEdges(IoPool& io, const ResolverSettings& settings,
                                          bool test_now);

}  // namespace holdfast::node
