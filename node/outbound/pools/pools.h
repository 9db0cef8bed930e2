// node/outbound/pools/pools.h
// Pools joins what a node needs to send mail in streams from any address of the cluster: who holds
// which address, the choice of one, and both ends of the tunnels. It reports addresses that cannot
// be used. See docs/design/ip-pools.md.
// Threads:  selector() and Tick() belong to the apply context; the rest is thread-safe.
// Lifetime: everything in Parts outlives Close(), which is called after all threads have stopped
//           and before the io contexts are destroyed.
#pragma once

#include <atomic>
#include <boost/asio/any_io_executor.hpp>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "node/outbound/pools/address_holders.h"
#include "node/outbound/pools/source_selector.h"
#include "node/outbound/pools/source_usage.h"
#include "node/outbound/pools/tunnel_client.h"
#include "node/outbound/pools/tunnel_server.h"
#include "node/replication/env/node_env.h"

namespace holdfast::node {

class MetricRegistry;
class PeerGate;

class Pools {
 public:
  struct Parts : NodeEnv {
    uint64_t boot_id = 0;
    // For the connections that this node makes for others.
    boost::asio::any_io_executor executor;
    smtp::Connector& connector;
    std::function<LocalAddresses()> read_local;
  };
  explicit Pools(const Parts& parts);

  // Call before the gate is opened.
  void Serve(PeerGate& gate);
  static constexpr absl::Duration kTickInterval = absl::Seconds(1);
  void Tick();
  void Close();
  // The registry must not be read after this object is destroyed.
  void AddGauges(MetricRegistry& registry) const;

  AddressHolders& holders() { return holders_; }
  SourceSelector& selector() { return *selector_; }
  TunnelClient& tunnels() { return client_; }
  TunnelServer& server() { return server_; }

 private:
  absl::Status Permit(const smtp::IpAddress& source, const smtp::Endpoint& target);
  bool IsPrimaryPort(const PolicySnapshot& policy, uint16_t port);
  void ReportUnusable(const PoolSettings& pools);

  const PolicyHolder& policy_;
  AddressHolders holders_;
  TunnelClient client_;
  TunnelServer server_;
  std::unique_ptr<SourceUsage> usage_;
  std::unique_ptr<SourceSelector> selector_;
  // The ports of these domains' primaries. Used only on the tunnel server's executor.
  std::shared_ptr<const HostedDomains> hosted_;
  std::set<uint16_t> primary_ports_;

  std::map<std::string, std::string> reported_;  // The reasons, by address or pool.
  std::atomic<uint32_t> unusable_addresses_{0};
  std::atomic<uint32_t> empty_pools_{0};
};

}  // namespace holdfast::node
