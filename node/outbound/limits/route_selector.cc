#include "node/outbound/limits/route_selector.h"

#include <memory>
#include <utility>
#include <vector>

#include "base/text.h"
#include "node/config/config_values.h"
#include "node/config/stream_settings.h"
#include "node/outbound/limits/destination_limits.h"
#include "node/outbound/limits/pause_lookup.h"
#include "node/replication/control/pauses.h"
#include "proto/command.pb.h"
#include "queue/schedule/paused_times.h"
#include "queue/state/forwarded_rows.h"
#include "queue/state/sender_domain.h"
#include "queue/state/subqueue_rows.h"

namespace holdfast::node {

bool DependsOnMailer(const PolicySnapshot& policy, absl::Time now) {
  return policy.routes_by_sender() ||
         (policy.pauses() != nullptr && policy.pauses()->HoldsMailers(now));
}

std::string BackoffKey(const RouteSettings& route, std::string_view destination) {
  const std::string_view asked = route.kind == NextHopKind::kMx ? destination : route.host;
  return format("{}:{} {} {}", asked, route.port, static_cast<int>(route.kind),
                static_cast<int>(route.tls));
}

std::vector<std::string> PoolBars(std::string_view stream, std::string_view destination,
                                  const std::optional<queue::NextHopLimits>& next_hop) {
  std::vector bars = {format("pool {}", stream), format("pool {} {}", stream, destination)};
  if (next_hop) bars.push_back(format("pool {} {}", stream, next_hop->key.name()));
  return bars;
}

queue::Originator MailerOf(const command::Envelope& envelope, const queue::rows::UnitRow& unit) {
  return {queue::RoutingSenderOf(envelope, unit), envelope.auth_user(), queue::SubqueueOf(envelope),
          queue::SenderDomainOf(envelope, unit)};
}

bool RouteSelector::DependsOnOriginator() const {
  return DependsOnMailer(*policy_.Current(), clock_.Now());
}

std::shared_ptr<const queue::ReceiverRoute> RouteSelector::ReceiverFor(
    const PolicySnapshot& policy, const RouteSettings& route, std::string_view destination) const {
  std::optional<queue::Receiver> receiver = next_hops_.ReceiverOf(policy, route, destination);
  if (!receiver) return nullptr;
  queue::LimitKey key = queue::LimitKey::Receiver(receiver->id, "");
  return std::make_shared<const queue::ReceiverRoute>(
      queue::ReceiverRoute{*std::move(receiver), "", std::move(key)});
}

queue::Route RouteSelector::Of(std::string_view destination) const {
  const std::shared_ptr<const PolicySnapshot> policy = policy_.Current();
  queue::Route lane_route{next_hops_.LimitsFor(*policy, destination), std::nullopt, ""};
  if (!DependsOnMailer(*policy, clock_.Now())) {
    lane_route.limits.paused = PausedTimesOf(*policy, next_hops_, destination, {});
    lane_route.next_hop = next_hops_.For(*policy, destination);
    lane_route.receiver = ReceiverFor(*policy, policy->RouteFor(destination), destination);
  } else if (policy->pauses() != nullptr) {
    std::vector<queue::PausedSpan> spans;
    policy->pauses()->AddSpans(PausedKind::kDestination, destination, /*by_node=*/true, &spans);
    if (!spans.empty()) {
      lane_route.limits.paused = std::make_shared<const queue::PausedTimes>(std::move(spans));
    }
  }
  return lane_route;
}

std::string RouteSelector::LaneOf(std::string_view destination,
                                  const queue::Originator& originator) const {
  const std::shared_ptr<const PolicySnapshot> policy = policy_.Current();
  const RouteSettings& route = policy->RouteFor(destination, originator.sender);
  std::string name = "route " + RouteKey(route.pattern, route.sender);
  if (policy->pauses() == nullptr) return name;
  for (const Pause* pause : policy->pauses()->OfMailer(originator, destination, policy.get())) {
    name += "\n" + pause->mail.RecordName();
  }
  return name;
}

queue::Route RouteSelector::Of(std::string_view destination,
                               const queue::Originator& originator) const {
  const std::shared_ptr<const PolicySnapshot> policy = policy_.Current();
  const RouteSettings& route = policy->RouteFor(destination, originator.sender);
  queue::Route lane_route{next_hops_.LimitsFor(*policy, destination),
                          next_hops_.For(*policy, route, destination),
                          BackoffKey(route, destination)};
  lane_route.limits.paused = PausedTimesOf(*policy, next_hops_, destination, originator);
  lane_route.receiver = ReceiverFor(*policy, route, destination);
  return lane_route;
}

void RouteSelector::AddStreamRules(std::string_view stream, std::string_view destination,
                                   queue::Route* route) const {
  route->bars = PoolBars(stream, destination, route->next_hop);
  const std::shared_ptr<const PolicySnapshot> policy = policy_.Current();
  const StreamSettings* const settings = FindStream(policy->settings(), stream);
  if (settings != nullptr && settings->expiry) route->limits.expiry = settings->expiry;
  if (route->receiver == nullptr) return;
  const queue::Receiver& receiver = route->receiver->receiver;
  route->receiver = std::make_shared<const queue::ReceiverRoute>(queue::ReceiverRoute{
      receiver, std::string(stream),
      queue::LimitKey::Receiver(receiver.id, settings == nullptr ? "" : settings->pool)});
}

queue::DestinationLimits RouteSelector::StreamLimits(std::string_view stream) const {
  return LimitsOf(*policy_.Current(), queue::LimitKey::Stream(stream));
}

}  // namespace holdfast::node
