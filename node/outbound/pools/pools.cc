#include "node/outbound/pools/pools.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "node/common/metrics.h"
#include "node/replication/control/hosted_domains.h"
#include "node/replication/peers/peer_gate.h"

namespace holdfast::node {
namespace {

constexpr uint16_t kMxPort = 25;

}  // namespace

Pools::Pools(const Parts& parts)
    : policy_(parts.policy),
      holders_({parts, parts.read_local}),
      client_(parts.peers, parts.clock, parts.boot_id),
      server_({parts.executor, parts.connector, parts.clock,
               [this](const smtp::IpAddress& source, const smtp::Endpoint& target) {
                 return Permit(source, target);
               }}),
      usage_(std::make_unique<SourceUsage>(parts.groups, parts.queue_groups)),
      selector_(std::make_unique<SourceSelector>(SourceSelector::Parts{
          *usage_, parts.clock, parts.self, [this] { return holders_.Current(); },
          [this](NodeId holder) {
            return client_.FailedWithin(holder, TunnelClient::kFailurePause);
          }})) {}

void Pools::Serve(PeerGate& gate) {
  gate.Serve(peer_call::Request::kTunnel,
             [this](NodeId peer, peer_call::Request request, PeerAnswer reply) {
               server_.Answer(peer, std::move(*request.mutable_tunnel()), std::move(reply));
             });
}

bool Pools::IsPrimaryPort(const PolicySnapshot& policy, uint16_t port) {
  if (std::exchange(hosted_, policy.hosted_domains()) != policy.hosted_domains()) {
    primary_ports_.clear();
    for (const HostedDomain* domain : hosted_->Sorted()) primary_ports_.insert(domain->route->port);
  }
  return primary_ports_.contains(port);
}

absl::Status Pools::Permit(const smtp::IpAddress& source, const smtp::Endpoint& target) {
  if (!holders_.Offers(source)) {
    return MakeStatus(absl::StatusCode::kPermissionDenied,
                      "{} is not a pool address that the node holds", source.ToString());
  }
  const smtp::IpAddress& to = target.address;
  const bool is_local = (to.IsLoopback() && !source.IsLoopback()) || to.IsLinkLocal() ||
                        to.IsUnspecified() || to.IsMulticast();
  const std::shared_ptr<const PolicySnapshot> policy = policy_.Current();
  const auto& routes = policy->settings().routes;
  const bool is_mail_port =
      target.port == kMxPort || std::any_of(routes.begin(), routes.end(), [&](const auto& route) {
        return route.second.port == target.port;
      });
  if (!is_local && (is_mail_port || IsPrimaryPort(*policy, target.port))) return absl::OkStatus();
  return MakeStatus(absl::StatusCode::kPermissionDenied,
                    "{} is local to the node, or no route has its port", target.ToString());
}

void Pools::Tick() {
  selector_->Sweep();
  const std::shared_ptr<const PolicySnapshot> policy = policy_.Current();
  const PoolSettings* const pools = policy->settings().pools.get();
  if (pools != nullptr && (!pools->by_name.empty() || !reported_.empty())) ReportUnusable(*pools);
}

void Pools::ReportUnusable(const PoolSettings& pools) {
  const std::shared_ptr<const AddressClaims> claims = holders_.Current();
  if (!claims->complete) return;
  std::map<std::string, std::string> found;
  const auto has_changed = [&](const std::string& subject, const std::string& reason) {
    found[subject] = reason;
    return reported_[subject] != reason;
  };
  uint32_t addresses = 0;
  uint32_t empty = 0;
  for (const auto& [name, pool] : pools.by_name) {
    size_t unusable = 0;
    for (const PoolAddress& address : pool.addresses) {
      if (UsableHolder(claims->pooled, address.ip) != nullptr) continue;
      ++unusable;
      ++addresses;
      const std::string reason = WhyUnusable(claims->pooled, address.ip);
      if (!has_changed(address.ip.ToString(), reason)) continue;
      Log(LogLevel::kWarn, "pool_address_unusable",
          {{"pool", name}, {"address", address.ip.ToString()}, {"reason", reason}});
    }
    if (unusable < pool.addresses.size()) continue;
    ++empty;
    const std::string effect =
        pool.fallback.empty() ? "its mail waits" : format("its mail uses pool {}", pool.fallback);
    if (!has_changed(format("pool {}", name), effect)) continue;
    Log(LogLevel::kError, "pool_without_address",
        {{"pool", name}, {"effect", effect}, {"advice", "run: holdfast pool list"}});
  }
  reported_ = std::move(found);
  unusable_addresses_ = addresses;
  empty_pools_ = empty;
}

void Pools::AddGauges(MetricRegistry& registry) const {
  registry.AddGaugeFunction("holdfast_pool_addresses_unusable",
                            "Pool addresses that no running node holds, or that several hold.",
                            [this] { return static_cast<double>(unusable_addresses_.load()); });
  registry.AddGaugeFunction("holdfast_pools_without_address",
                            "IP pools that have no usable address.",
                            [this] { return static_cast<double>(empty_pools_.load()); });
  registry.AddGaugeFunction("holdfast_tunnels_open",
                            "Connections that this node has made from its addresses for others.",
                            [this] { return static_cast<double>(server_.open()); });
}

void Pools::Close() {
  client_.Close();
  server_.Close();
  selector_.reset();
  usage_.reset();
}

}  // namespace holdfast::node
