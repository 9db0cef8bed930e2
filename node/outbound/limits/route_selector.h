// node/outbound/limits/route_selector.h
// RouteSelector gives the scheduler the route and limits of mail, from the current policy and
// pauses. Unless a route names a sender, or a pause names a sender or user, all mail for a
// destination takes the same route.
// Threads:  owned by the apply context.
// Lifetime: everything given outlives it.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "node/outbound/limits/next_hops.h"
#include "node/replication/control/policy.h"
#include "queue/schedule/route_lookup.h"

namespace holdfast::command {
class Envelope;
}
namespace holdfast::queue::rows {
class UnitRow;
}

namespace holdfast::node {

class RouteSelector final : public queue::RouteLookup {
 public:
  RouteSelector(const PolicyHolder& policy, const NextHops& next_hops, const Clock& clock)
      : policy_(policy), next_hops_(next_hops), clock_(clock) {}

  bool DependsOnOriginator() const override;
  queue::Route Of(std::string_view destination) const override;
  std::string LaneOf(std::string_view destination,
                     const queue::Originator& originator) const override;
  queue::Route Of(std::string_view destination, const queue::Originator& originator) const override;
  void AddStreamRules(std::string_view stream, std::string_view destination,
                      queue::Route* route) const override;
  queue::DestinationLimits StreamLimits(std::string_view stream) const override;

 private:
  std::shared_ptr<const queue::ReceiverRoute> ReceiverFor(const PolicySnapshot& policy,
                                                          const RouteSettings& route,
                                                          std::string_view destination) const;

  const PolicyHolder& policy_;
  const NextHops& next_hops_;
  const Clock& clock_;
};

// Whether mail for one destination may be routed or paused differently by sender or user.
bool DependsOnMailer(const PolicySnapshot& policy, absl::Time now);
// See queue::Route::name. Mail with the same name fails together if no host is found or the
// required TLS is unavailable.
std::string BackoffKey(const RouteSettings& route, std::string_view destination);
// The names that node/outbound/pools bars while a stream has no source address at all, or none for
// a destination or its next hop.
std::vector<std::string> PoolBars(std::string_view stream, std::string_view destination,
                                  const std::optional<queue::NextHopLimits>& next_hop);
queue::Originator MailerOf(const command::Envelope& envelope, const queue::rows::UnitRow& unit);

}  // namespace holdfast::node
