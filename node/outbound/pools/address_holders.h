// node/outbound/pools/address_holders.h
// AddressHolders knows which node holds which source address: this one from its network
// interfaces, the others from their status heartbeats. An address that moves is followed within
// about two seconds.
// Threads:  thread-safe.
// Lifetime: everything in Parts outlives it.
#pragma once

#include <absl/time/time.h>

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "base/strong_id.h"
#include "node/config/node_settings.h"
#include "node/replication/control/policy.h"
#include "node/replication/env/node_env.h"
#include "smtp/protocol/ip_address.h"

namespace holdfast::peer_call {
class Beat;
}

namespace holdfast::node {

class Peers;

struct LocalAddresses {
  std::set<smtp::IpAddress> held;
  // The sources of mail outside pools: at most one of each family, IPv4 first.
  std::vector<smtp::IpAddress> outgoing;
};

// Asks the kernel. All of 127.0.0.0/8 is local without being listed on an interface, so such an
// address is held if it is the node's source address.
LocalAddresses ReadLocalAddresses(const AttemptSettings& attempts);

struct AddressHolder {
  NodeId node;
  std::string hostname;
  bool draining = false;
  std::optional<smtp::IpAddress> ipv6 = std::nullopt;  // Its second outgoing address.
};

// The running nodes that claim each address.
struct AddressClaims {
  using Map = std::map<smtp::IpAddress, std::vector<AddressHolder>>;
  Map pooled;  // The addresses of the policy's pools.
  Map own;     // Each node's first outgoing address.
  size_t nodes = 1;
  // False for a few seconds after the start and after a change of the policy, when claims may be
  // missing only because no status heartbeat has arrived yet.
  bool complete = false;
};

// The only node that claims the address; nullptr if there is none or several, or if it is draining.
const AddressHolder* UsableHolder(const AddressClaims::Map& claims, const smtp::IpAddress& ip);
// Why UsableHolder() is nullptr.
std::string WhyUnusable(const AddressClaims::Map& claims, const smtp::IpAddress& ip);

class AddressHolders {
 public:
  // The addresses of a node that was silent for so long are not used.
  static constexpr absl::Duration kClaimLifetime = absl::Seconds(5);

  struct Parts : NodeEnv {
    std::function<LocalAddresses()> read_local;
  };
  explicit AddressHolders(Parts parts) : parts_(std::move(parts)) {}

  void AddToBeat(peer_call::Beat* beat);
  // Never nullptr; at most a quarter of a second old.
  std::shared_ptr<const AddressClaims> Current();
  // Whether other nodes may connect from this address through this node.
  bool Offers(const smtp::IpAddress& ip);

 private:
  const LocalAddresses& Local() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  std::vector<smtp::IpAddress> HeldInPools() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const Parts parts_;
  Mutex mutex_;
  LocalAddresses local_ ABSL_GUARDED_BY(mutex_);
  absl::Duration local_read_ ABSL_GUARDED_BY(mutex_) = -absl::InfiniteDuration();
  std::shared_ptr<const AddressClaims> claims_ ABSL_GUARDED_BY(mutex_);
  absl::Duration claims_made_ ABSL_GUARDED_BY(mutex_) = -absl::InfiniteDuration();
  uint64_t policy_version_ ABSL_GUARDED_BY(mutex_) = 0;
  absl::Duration policy_seen_ ABSL_GUARDED_BY(mutex_) = absl::InfiniteDuration();
};

}  // namespace holdfast::node
