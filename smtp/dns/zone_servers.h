// smtp/dns/zone_servers.h
// ZoneServers queries each authoritative name server of a zone directly. A resolver returns only
// one answer, which may have been cached hours ago.
//
// Many networks block direct DNS queries. Then no server answers, and the caller must fall back to
// the resolver.
//
// Threads:  the io context of `executor`.
// Lifetime: `resolver`, which finds the servers' names and addresses, outlives it.
// Limits:   servers_max per zone, and `timeout` for all of them together. An unresponsive server is
//           skipped for a while.
#pragma once

#include <absl/time/time.h>

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "smtp/dns/resolver.h"
#include "smtp/dns/unbound_server.h"
#include "smtp/protocol/ip_address.h"
#include "smtp/stream/asio.h"

namespace holdfast::smtp {

class ZoneServers {
 public:
  virtual ~ZoneServers() = default;
  // One answer per server of the name's zone, kFailed if it gave none. Empty if no server is known.
  virtual asio::awaitable<std::vector<TextAnswer>> LookupTxt(std::string name) = 0;
};

struct UnboundZoneServersOptions {
  size_t servers_max = 8;
  absl::Duration timeout = absl::Seconds(4);
  absl::Duration silent_for = absl::Minutes(10);
  // Maps a name server's address to the endpoint to query. The default is its port 53.
  std::function<Endpoint(const IpAddress&)> endpoint_of;
};

class UnboundZoneServers final : public ZoneServers {
 public:
  UnboundZoneServers(asio::any_io_executor executor, Resolver& resolver,
                     UnboundZoneServersOptions options = {});

  asio::awaitable<std::vector<TextAnswer>> LookupTxt(std::string name) override;

 private:
  struct Questions;

  asio::awaitable<std::vector<IpAddress>> ServersOf(std::string name);
  // nullptr if the server is being skipped or cannot be set up.
  std::shared_ptr<UnboundServer> Server(const IpAddress& address);

  const asio::any_io_executor executor_;
  Resolver& resolver_;
  const UnboundZoneServersOptions options_;
  // Kept only while queries are pending, so that no answer comes from a cache.
  std::map<IpAddress, std::weak_ptr<UnboundServer>> servers_;
  std::map<IpAddress, absl::Duration> silent_until_;
};

}  // namespace holdfast::smtp
