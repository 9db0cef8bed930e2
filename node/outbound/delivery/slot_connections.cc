#include "node/outbound/delivery/slot_connections.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "node/common/await_callback.h"
#include "node/outbound/limits/destination_limits.h"

namespace holdfast::node {

smtp::ConnectionKey SlotConnections::KeyOf(const std::string& host) const {
  smtp::ConnectionKey key = key_;
  key.host = host;
  return key;
}

std::unique_ptr<smtp::Connection> SlotConnections::Take(const smtp::Route& route,
                                                        smtp::TlsPolicy tls, std::string as,
                                                        std::string demands) {
  by_mx_ = route.kind == smtp::Route::Kind::kMx;
  const std::string named =
      route.kind == smtp::Route::Kind::kAddress ? route.address.ToLiteral() : route.host;
  key_ = {slot_.next_hop.empty() ? named : slot_.next_hop,
          route.port,
          tls,
          slot_.Name(),
          std::move(as),
          std::move(demands)};
  std::unique_ptr<smtp::Connection> connection = pool_.Take(key_);
  if (connection == nullptr && by_mx_) connection = pool_.Take(KeyOf("for " + destination_));
  if (connection == nullptr) pool_.End(key_.source);
  return connection;
}

boost::asio::awaitable<absl::Status> SlotConnections::Enter(const smtp::Route& route,
                                                            const smtp::RoutePlan& plan) {
  // The scheduler usually knows a host that the policy names.
  const bool is_known = route.kind != smtp::Route::Kind::kMx && !slot_.next_hop.empty();
  if (is_known || !slot_.enter) co_return absl::OkStatus();
  const AttemptSlot* const slot = &slot_;
  const smtp::Endpoint& endpoint = plan.site.endpoint;
  const bool has_others =
      std::any_of(plan.hops.begin(), plan.hops.end(),
                  [&plan](const smtp::NextHop& hop) { return hop.host != plan.site.host; });
  const NextHopSite site{plan.site.host,
                         endpoint.address.ToString(),
                         endpoint.port,
                         has_others,
                         {plan.hosts, plan.addresses, plan.incomplete}};
  auto start = [slot, site](auto done) {
    slot->enter(site, std::function<void(NextHopAnswer)>(std::move(done)));
  };
  NextHopAnswer answer = co_await AwaitCallback<NextHopAnswer>(start);
  may_keep_ = answer.may_keep;
  co_return answer.status;
}

bool SlotConnections::Give(std::unique_ptr<smtp::Connection> connection, bool exclusive) {
  const smtp::RemoteFacts& remote = connection->remote();
  // Its certificate may be valid only for this destination's name.
  const bool has_own_names =
      connection->demand() != nullptr && connection->demand()->names.size() > 1;
  const bool is_site =
      !by_mx_ || (HostPortName(remote.host, remote.endpoint.port) == slot_.next_hop &&
                  !has_own_names && !exclusive);
  const bool stays = may_keep_ && connection->reusable();
  pool_.Give(is_site ? key_ : KeyOf("for " + destination_), std::move(connection));
  if (!may_keep_) pool_.End(key_.source);
  return stays;
}

}  // namespace holdfast::node
