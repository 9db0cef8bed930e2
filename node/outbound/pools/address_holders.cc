#include "node/outbound/pools/address_holders.h"

#include <ifaddrs.h>
#include <netinet/in.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <optional>

#include "base/text.h"
#include "node/config/pool_settings.h"
#include "node/replication/peers/peers.h"
#include "node/security/domains/route_source.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kLocalReadInterval = absl::Seconds(1);
constexpr absl::Duration kClaimsInterval = absl::Milliseconds(250);

std::optional<smtp::IpAddress> IpOfSocketAddress(const sockaddr* address) {
  if (address != nullptr && address->sa_family == AF_INET) {
    std::array<uint8_t, 4> octets;
    std::memcpy(octets.data(), &reinterpret_cast<const sockaddr_in*>(address)->sin_addr, 4);
    return smtp::IpAddress::V4(octets);
  }
  if (address == nullptr || address->sa_family != AF_INET6) return std::nullopt;
  std::array<uint8_t, 16> octets;
  std::memcpy(octets.data(), &reinterpret_cast<const sockaddr_in6*>(address)->sin6_addr, 16);
  return smtp::IpAddress::V6(octets);
}

void AddClaim(const std::string& text, const AddressHolder& holder, AddressClaims::Map* claims) {
  if (const std::optional<smtp::IpAddress> ip = smtp::IpAddress::Parse(text)) {
    (*claims)[*ip].push_back(holder);
  }
}

}  // namespace

LocalAddresses ReadLocalAddresses(const AttemptSettings& attempts) {
  LocalAddresses local;
  ifaddrs* list = nullptr;
  // After a failure the node holds nothing until the next reading.
  if (getifaddrs(&list) == 0) {
    for (const ifaddrs* one = list; one != nullptr; one = one->ifa_next) {
      if (const auto ip = IpOfSocketAddress(one->ifa_addr)) local.held.insert(*ip);
    }
    freeifaddrs(list);
  }
  for (const bool v4 : {true, false}) {
    if (!(v4 ? attempts.use_ipv4 : attempts.use_ipv6)) continue;
    const std::string& given = v4 ? attempts.source_ipv4 : attempts.source_ipv6;
    const std::optional<smtp::IpAddress> ip =
        given.empty() ? RouteSource(v4) : smtp::IpAddress::Parse(given);
    if (!ip) continue;
    local.outgoing.push_back(*ip);
    if (ip->IsLoopback()) local.held.insert(*ip);
  }
  return local;
}

const AddressHolder* UsableHolder(const AddressClaims::Map& claims, const smtp::IpAddress& ip) {
  const auto found = claims.find(ip);
  if (found == claims.end() || found->second.size() != 1) return nullptr;
  return found->second.front().draining ? nullptr : &found->second.front();
}

std::string WhyUnusable(const AddressClaims::Map& claims, const smtp::IpAddress& ip) {
  const auto found = claims.find(ip);
  if (found == claims.end()) return "no running node has it on a network interface";
  const std::vector<AddressHolder>& holders = found->second;
  if (holders.size() == 1) return format("node {} is draining", holders[0].node.value());
  const auto [first, second] = std::minmax({holders[0].node.value(), holders[1].node.value()});
  return format("nodes {} and {} both have it; remove it from one", first, second);
}

const LocalAddresses& AddressHolders::Local() {
  const absl::Duration now = parts_.clock.SinceBoot();
  if (now - local_read_ >= kLocalReadInterval) {
    local_ = parts_.read_local();
    local_read_ = now;
  }
  return local_;
}

std::vector<smtp::IpAddress> AddressHolders::HeldInPools() {
  std::vector<smtp::IpAddress> held;
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  if (policy->settings().pools == nullptr) return held;
  for (const auto& [name, pool] : policy->settings().pools->by_name) {
    for (const PoolAddress& address : pool.addresses) {
      if (Local().held.contains(address.ip)) held.push_back(address.ip);
    }
  }
  return held;
}

void AddressHolders::AddToBeat(peer_call::Beat* beat) {
  MutexLock lock(mutex_);
  for (const smtp::IpAddress& ip : HeldInPools()) beat->add_pool_addresses(ip.ToString());
}

bool AddressHolders::Offers(const smtp::IpAddress& ip) {
  MutexLock lock(mutex_);
  const std::vector<smtp::IpAddress> held = HeldInPools();
  const std::vector<smtp::IpAddress>& outgoing = Local().outgoing;
  return std::count(held.begin(), held.end(), ip) > 0 || std::ranges::contains(outgoing, ip);
}

std::shared_ptr<const AddressClaims> AddressHolders::Current() {
  const absl::Duration now = parts_.clock.SinceBoot();
  const uint64_t version = parts_.policy.Current()->version();
  MutexLock lock(mutex_);
  if (std::exchange(policy_version_, version) != version || claims_ == nullptr) {
    policy_seen_ = now;
  } else if (now - claims_made_ < kClaimsInterval) {
    return claims_;
  }
  auto claims = std::make_shared<AddressClaims>();
  AddressHolder self{parts_.self, parts_.hostname, false};
  if (Local().outgoing.size() > 1) self.ipv6 = Local().outgoing[1];
  for (const smtp::IpAddress& ip : HeldInPools()) claims->pooled[ip].push_back(self);
  if (!Local().outgoing.empty()) claims->own[Local().outgoing[0]].push_back(self);
  for (const NodeId peer : parts_.peers.peers()) {
    const std::optional<HeardBeat> heard = parts_.peers.beats().Of(peer);
    if (!heard || now - heard->heard >= kClaimLifetime) continue;
    const peer_call::Beat& beat = heard->beat;
    AddressHolder holder{peer, beat.hostname(), beat.draining()};
    if (beat.outgoing_addresses_size() > 1) {
      holder.ipv6 = smtp::IpAddress::Parse(beat.outgoing_addresses(1));
    }
    for (const std::string& text : beat.pool_addresses()) AddClaim(text, holder, &claims->pooled);
    if (beat.outgoing_addresses_size() > 0) {
      AddClaim(beat.outgoing_addresses(0), holder, &claims->own);
    }
    ++claims->nodes;
  }
  claims->complete = parts_.peers.alone() || now - policy_seen_ >= kClaimLifetime;
  claims_made_ = now;
  claims_ = std::move(claims);
  return claims_;
}

}  // namespace holdfast::node
