// node/outbound/delivery/slot_connections.h
// SlotConnections lets an attempt reuse the connection that an earlier attempt left open in its
// slot. A slot never has more than one: a connection to another host is closed before a new one is
// opened.
//
// A connection to a site's first host serves every destination behind that next hop. A connection
// to any other host (of equal preference, or a fallback) serves only the destination whose MX
// records named it.
//
// Threads: one io thread, that of the pool. Lifetime: pool and slot outlive it.
#pragma once

#include <memory>
#include <string>

#include "node/outbound/delivery/attempt_slot.h"
#include "smtp/client/connection_pool.h"
#include "smtp/dns/next_hop.h"
#include "smtp/stream/asio.h"

namespace holdfast::node {

class SlotConnections {
 public:
  SlotConnections(smtp::ConnectionPool& pool, const AttemptSlot& slot, std::string destination)
      : pool_(pool), slot_(slot), destination_(std::move(destination)) {}

  // An open connection that suits this attempt, or null. `as`: our identity (IdentityOf()).
  // `demands`: see ConnectionKey.
  std::unique_ptr<smtp::Connection> Take(const smtp::Route& route, smtp::TlsPolicy tls,
                                         std::string as, std::string demands);
  // Call before opening a new connection; `plan` must have hops. kResourceExhausted: no permit now.
  boost::asio::awaitable<absl::Status> Enter(const smtp::Route& route, const smtp::RoutePlan& plan);
  // Updates the TLS requirements with those learned since Take().
  void SetDemands(std::string demands) { key_.demands = std::move(demands); }
  // The same for our identity.
  void SetIdentity(std::string as) { key_.as = std::move(as); }
  // `exclusive`: only this destination may reuse it. Returns whether it stays open.
  bool Give(std::unique_ptr<smtp::Connection> connection, bool exclusive);

 private:
  smtp::ConnectionKey KeyOf(const std::string& host) const;

  smtp::ConnectionPool& pool_;
  const AttemptSlot& slot_;
  const std::string destination_;
  smtp::ConnectionKey key_;  // Built from the arguments of Take().
  bool by_mx_ = false;
  bool may_keep_ = true;
};

}  // namespace holdfast::node
