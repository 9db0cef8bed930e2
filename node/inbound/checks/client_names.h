// node/inbound/checks/client_names.h
// ClientNames looks up the confirmed reverse DNS names of clients, beside their sessions.
//
// Threads:  thread-safe.
// Lifetime: as InboundDns.
// Limits:   it remembers kRememberedMax addresses, and forgets all of them when there are more.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <map>
#include <memory>
#include <utility>

#include "base/clock.h"
#include "base/mutex.h"
#include "node/inbound/checks/client_name.h"
#include "node/inbound/checks/inbound_dns.h"

namespace holdfast::node {

class ClientNames {
 public:
  using Lookup = std::shared_ptr<DnsResult<ClientName>>;

  static constexpr size_t kRememberedMax = 10'000;
  static constexpr absl::Duration kRememberedFor = absl::Minutes(1);
  // A dead name server then delays few sessions, and a brief fault costs few names.
  static constexpr absl::Duration kFailureRememberedFor = absl::Seconds(10);

  ClientNames(const Clock& clock, boost::asio::any_io_executor executor,
              ResolverFactory make_resolver)
      : clock_(clock), dns_(std::move(executor), std::move(make_resolver)) {}

  // The result arrives on `caller`, within `timeout`.
  Lookup Ask(const smtp::IpAddress& client, absl::Duration timeout,
             const boost::asio::any_io_executor& caller);
  // The same, but a recent result is there at once, even a failure. So it must not decide whether
  // mail is accepted. It saves two exchanges with the resolver's thread for each connection.
  Lookup RecallOrAsk(const smtp::IpAddress& client, absl::Duration timeout,
                     const boost::asio::any_io_executor& caller);

 private:
  struct Remembered {
    ClientName name;
    absl::Duration until;  // Clock::SinceBoot().
  };

  void Remember(const smtp::IpAddress& client, const ClientName& name);

  const Clock& clock_;
  Mutex mutex_;
  std::map<smtp::IpAddress, Remembered> remembered_ ABSL_GUARDED_BY(mutex_);
  InboundDns dns_;
};

}  // namespace holdfast::node
