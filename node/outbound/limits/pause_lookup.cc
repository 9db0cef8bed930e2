#include "node/outbound/limits/pause_lookup.h"

#include <optional>
#include <utility>
#include <vector>

#include "node/outbound/limits/destination_limits.h"

namespace holdfast::node {
namespace {

const Pause* Longer(const Pause* one, const Pause* other) {
  if (one == nullptr || other == nullptr) return one == nullptr ? other : one;
  return one->Opens() >= other->Opens() ? one : other;
}

// The pause that names the route's next hop as the route does, with its port. Unlike a pause of a
// host, it needs no DNS and spares other servers on the same machine.
const Pause* PauseOfRoute(const Pauses& pauses, const RouteSettings& route) {
  if (route.kind == NextHopKind::kMx) return nullptr;
  return pauses.Find({PausedKind::kNextHop, HostPortName(route.host, route.port)});
}

// The automatic pause of an MX host, if the route gives it another port than 25.
const Pause* PauseOfMxPort(const Pauses& pauses, const RouteSettings& route,
                           const NextHopSite& site) {
  if (route.kind == NextHopKind::kHost || site.port == 25) return nullptr;
  const Pause* const pause = pauses.Find({PausedKind::kNextHop, site.Name()});
  return pause != nullptr && pause->actor == kPausedByNode ? pause : nullptr;
}

// An operator's pause of a route's first next hop also stops the mail at its fallback.
std::vector<const Pause*> PausesOfFirstHop(const Pauses& pauses, const RouteSettings& first) {
  std::vector<const Pause*> found;
  const Pause* const of_route = PauseOfRoute(pauses, first);
  for (const Pause& pause : pauses.all()) {
    if (pause.actor != kPausedByNode &&
        (&pause == of_route || pause.Covers(PausedKind::kNextHop, first.host)))
      found.push_back(&pause);
  }
  return found;
}

}  // namespace

std::shared_ptr<const queue::PausedTimes> PausedTimesOf(const PolicySnapshot& policy,
                                                        const NextHops& next_hops,
                                                        std::string_view destination,
                                                        const queue::Originator& originator,
                                                        bool by_node) {
  if (policy.pauses() == nullptr) return nullptr;
  const Pauses& pauses = *policy.pauses();
  std::vector<queue::PausedSpan> spans;
  pauses.AddSpans(PausedKind::kDestination, destination, by_node, &spans);
  const RouteSettings& route = policy.RouteFor(destination, originator.sender);
  if (route.is_fallback) {
    for (const Pause* pause :
         PausesOfFirstHop(pauses, policy.FirstRouteFor(destination, originator.sender)))
      pause->AddSpans(by_node, &spans);
  }
  if (const Pause* const pause = PauseOfRoute(pauses, route)) pause->AddSpans(by_node, &spans);
  if (const std::optional<NextHopSite> site = next_hops.SiteOf(route, destination)) {
    pauses.AddSpans(PausedKind::kNextHop, site->host, by_node, &spans, site->port);
    if (const Pause* const mx = PauseOfMxPort(pauses, route, *site)) mx->AddSpans(by_node, &spans);
    if (site->address != site->host) {
      pauses.AddSpans(PausedKind::kNextHop, site->address, by_node, &spans, site->port);
    }
  }
  for (const Pause* pause : pauses.OfMailer(originator, destination, &policy))
    pause->AddSpans(by_node, &spans);
  return spans.empty() ? nullptr : std::make_shared<const queue::PausedTimes>(std::move(spans));
}

const Pause* PauseOf(const PolicySnapshot& policy, const NextHops& next_hops,
                     std::string_view destination, const queue::Originator* originator,
                     absl::Time now) {
  if (policy.pauses() == nullptr) return nullptr;
  const Pauses& pauses = *policy.pauses();
  const Pause* pause = pauses.HoldingAt(PausedKind::kDestination, destination, now);
  const RouteSettings& route = originator == nullptr
                                   ? policy.RouteFor(destination)
                                   : policy.RouteFor(destination, originator->sender);
  if (const std::optional<NextHopSite> site = next_hops.SiteOf(route, destination)) {
    pause = Longer(pause, pauses.HoldingAt(PausedKind::kNextHop, site->host, now, site->port));
    pause = Longer(pause, pauses.HoldingAt(PausedKind::kNextHop, site->address, now, site->port));
    const Pause* const mx = PauseOfMxPort(pauses, route, *site);
    if (mx != nullptr && mx->Holds(now)) pause = Longer(pause, mx);
  }
  if (const Pause* const own = PauseOfRoute(pauses, route); own != nullptr && own->Holds(now)) {
    pause = Longer(pause, own);
  }
  if (route.is_fallback) {
    const auto sender =
        originator ? std::optional<std::string_view>(originator->sender) : std::nullopt;
    for (const Pause* one : PausesOfFirstHop(pauses, policy.FirstRouteFor(destination, sender))) {
      if (one->Holds(now)) pause = Longer(pause, one);
    }
  }
  if (originator == nullptr) return pause;
  for (const Pause* one : pauses.OfMailer(*originator, destination, &policy)) {
    if (one->Holds(now)) pause = Longer(pause, one);
  }
  return pause;
}

}  // namespace holdfast::node
