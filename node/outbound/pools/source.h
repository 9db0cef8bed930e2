// node/outbound/pools/source.h
// Source is the address from which one attempt connects, if its mail is in a stream or has to avoid
// a refused address.
// Threads: written in the apply context before the attempt connects, which then only reads it.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/strong_id.h"
#include "node/config/trust_settings.h"
#include "proto/command.pb.h"
#include "smtp/protocol/ip_address.h"

namespace holdfast::smtp {
class Connector;
}

namespace holdfast::node {

// What an address is needed for.
struct SourceRequest {
  std::string pool;               // Empty: the nodes' own addresses.
  std::string receiver;           // The name under which the next hop's limits are counted.
  std::optional<RateLimit> rate;  // Of each address at this receiver.
  // The pause of an address that the receiver keeps deferring, or that cannot reach it.
  absl::Duration backoff = absl::Minutes(1);
  std::vector<std::string> paused = {};     // Addresses that must not be used.
  std::vector<std::string> preferred = {};  // Those that come before all others.
  std::vector<std::string> usable = {};     // With SMTP AUTH: the pool's addresses that nodes hold.
  bool backoff_grows = false;               // While the receiver goes on deferring the address.
};

struct Source {
  // False while the next hop, and therefore the address, is unknown.
  bool decided = false;
  // Absent: no pool applies, and the attempt connects like mail outside streams.
  std::optional<smtp::IpAddress> ip;
  // Outside pools: the IPv6 address of the same node, if `ip` is its IPv4 address.
  std::optional<smtp::IpAddress> ipv6;
  std::string ehlo_name;
  NodeId holder;
  bool is_local = true;
  // Null if the address is local.
  smtp::Connector* tunnel = nullptr;

  SourceRequest request;
  absl::Time chosen;
  uint32_t warm_up_step = 0;
  bool warms_up = false;
  // Reserves one message of the address's allowance while it exists.
  std::shared_ptr<const bool> reservation;

  std::string trial;  // A paused address that this attempt is to test.
  // As in the unit's row.
  command::SourceHistory history;
  // After the attempt, in the apply context only: what its outcome is to record.
  std::optional<command::SourceUse> outcome;

  // Whether SourceSelector has chosen the address, and counts its use.
  bool is_shaped() const { return reservation != nullptr; }
  // Whether the attempt must connect from `ip`, and not as this node otherwise does.
  bool IsBound() const { return ip && (tunnel != nullptr || !request.pool.empty()); }
  // Its address of the same family as `target`, if any.
  std::optional<smtp::IpAddress> For(const smtp::IpAddress& target) const {
    return ip && ip->is_v4() == target.is_v4() ? ip : ipv6;
  }
  // An intent counts against the warm-up allowance, even if it is withdrawn.
  bool MayIntendEarly() const { return decided && !warms_up; }
  // Only connections with equal identities may be reused.
  std::string Identity() const {
    if (!decided) return " from an undecided address";
    return IsBound() ? std::string(" from ").append(ip->ToString()).append(" ").append(ehlo_name)
                     : std::string();
  }
};

// For the intent of an attempt from this source, which has an address.
command::SourceUse SourceUseOf(const Source& source);

}  // namespace holdfast::node
