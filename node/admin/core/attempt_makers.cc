#include "node/admin/core/attempt_makers.h"

#include <algorithm>

#include "base/text.h"
#include "node/runtime/cluster/cluster_view.h"

namespace holdfast::node {

std::string AttemptMakers::DoubtOf(GroupId group, const queue::rows::AttemptRow& intent) const {
  const NodeId maker{intent.node_id()};
  const std::string restarted =
      format("node {} was sending it and has restarted since", maker.value());
  if (maker == self) return intent.boot_id() == boot_id ? "" : restarted;
  const auto found = heard.find(maker);
  if (found == heard.end() || now - found->second.heard >= kSilentAfter) {
    return format("node {} was sending it and is unreachable", maker.value());
  }
  const peer_call::Beat& beat = found->second.beat;
  if (beat.started_us() > intent.stamped_us()) return restarted;
  // A node that still claims a group with another leader was partitioned from the rest.
  const auto leader = leaders.find(group);
  const bool led_elsewhere =
      leader != leaders.end() && leader->second != NodeId{} && leader->second != maker;
  const bool says_it_leads =
      std::any_of(beat.groups().begin(), beat.groups().end(),
                  [group](const auto& led) { return led.group() == group.value(); });
  // A heartbeat from before the intent may also be from before the node led the group.
  const bool heard_since = beat.wall_time_us() >= intent.stamped_us();
  return led_elsewhere && (says_it_leads || !heard_since)
             ? format("node {} was sending it and is no longer the leader", maker.value())
             : "";
}

queue::AttemptRuns AttemptMakers::Runs(GroupId group) const {
  return [makers = *this, group](const queue::rows::AttemptRow& intent) {
    return makers.DoubtOf(group, intent).empty();
  };
}

}  // namespace holdfast::node
