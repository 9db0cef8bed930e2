// smtp/client/handshake_failures.h
// HandshakeFailures remembers the hosts whose TLS handshake or EHLO has recently broken the
// connection. It tells a persistent fault, which mail should work around, from a transient one,
// which a retry resolves.
// Threads: thread-safe.
// Limits:  kHostsMax hosts, evicted by age. A host is forgotten after kRemembered without a fault.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <map>

#include "base/mutex.h"
#include "smtp/protocol/ip_address.h"

namespace holdfast::smtp {

class HandshakeFailures {
 public:
  static constexpr size_t kHostsMax = 1000;
  static constexpr absl::Duration kRemembered = absl::Hours(24);
  static constexpr absl::Duration kLasting = absl::Minutes(5);

  void OnHandshakeFailure(const Endpoint& host, absl::Time now);
  // A session was established without any fallback.
  void OnHealthy(const Endpoint& host);
  // Whether every try has failed for at least kLasting.
  bool IsLasting(const Endpoint& host, absl::Time now) const;
  size_t size() const;

 private:
  struct Trouble {
    absl::Time first;
    absl::Time last;
  };

  mutable Mutex mutex_;
  std::map<Endpoint, Trouble> hosts_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::smtp
