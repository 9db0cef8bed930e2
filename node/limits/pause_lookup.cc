#include "node/limits/pause_lookup.h"

#include <optional>
#include <utility>
#include <vector>

namespace holdfast::node {
namespace {

const Pause* Longer(const Pause* one, const Pause* other) {
  if (one == nullptr || other == nullptr) return one == nullptr ? other : one;
  return one->until >= other->until ? one : other;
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
  if (const std::optional<NextHopSite> site =
          next_hops.SiteOf(policy.RouteFor(destination, originator.sender), destination)) {
    pauses.AddSpans(PausedKind::kNextHop, site->host, by_node, &spans);
    if (site->address != site->host) {
      pauses.AddSpans(PausedKind::kNextHop, site->address, by_node, &spans);
    }
  }
  for (const Pause* pause : pauses.OfMailer(originator, destination))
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
    pause = Longer(pause, pauses.HoldingAt(PausedKind::kNextHop, site->host, now));
    pause = Longer(pause, pauses.HoldingAt(PausedKind::kNextHop, site->address, now));
  }
  if (originator == nullptr) return pause;
  for (const Pause* one : pauses.OfMailer(*originator, destination)) {
    if (one->Holds(now)) pause = Longer(pause, one);
  }
  return pause;
}

}  // namespace holdfast::node
