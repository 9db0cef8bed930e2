// node/outbound/limits/receiver_names.h
// ReceiverNames decides which MX hosts share an adaptive limit (queue/schedule/receiver_limits.h).
// All hosts of a domain are one receiver, which is named after the first of these that applies:
//
//   1. a large provider's suffix, or a suffix rule of the policy, that covers all of them;
//   2. the set of all their addresses, while that has not changed;
//   3. the set of their names.
//
// So a domain that lists a server of its own beside another's addresses shares no limit with them.
// Threads: owned by the apply context; pure.
// Limits:  remembers the addresses of kHostSetsMax sets of hosts.
#pragma once

#include <absl/container/flat_hash_map.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "node/replication/control/policy.h"
#include "smtp/protocol/ip_address.h"

namespace holdfast::node {

// As in smtp::RoutePlan.
struct FoundHosts {
  std::vector<std::string> names;
  std::vector<smtp::IpAddress> addresses;
  bool incomplete = false;
  friend bool operator==(const FoundHosts&, const FoundHosts&) = default;
};

class ReceiverNames {
 public:
  static constexpr size_t kHostSetsMax = 100'000;

  // `hosts` has a name and an address. The result begins with a dot if it is a suffix.
  std::string IdOf(const PolicySnapshot& policy, const FoundHosts& hosts);

 private:
  // Hashes of the addresses, by those of the names. 0: they have changed.
  absl::flat_hash_map<uint64_t, uint64_t> young_;
  absl::flat_hash_map<uint64_t, uint64_t> old_;
};

}  // namespace holdfast::node
