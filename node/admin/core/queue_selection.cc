#include "node/admin/core/queue_selection.h"

#include <algorithm>

#include "node/admin/core/next_hop_names.h"
#include "queue/queue_match.h"
#include "queue/state/dead_letters.h"
#include "queue/state/forwarded_rows.h"

namespace holdfast::node {

absl::Time SelectionTime(const admin::QueueActionRequest& request, absl::Time now) {
  if (!request.has_as_of()) return now;
  return absl::FromUnixSeconds(request.as_of().seconds()) +
         absl::Nanoseconds(request.as_of().nanos());
}

std::vector<uint32_t> SelectedRecipients(const admin::QueueFilter& filter,
                                         const queue::QueueFilter& listed,
                                         const PolicySnapshot& policy,
                                         const queue::MessageView& message,
                                         const queue::UnitView& unit) {
  if (filter.quarantined() && !(unit.row.held() && queue::IsQuarantined(message.row))) return {};
  if (!filter.next_hop().empty()) {
    const std::string& sender = queue::RoutingSenderOf(message.row.envelope(), unit.row);
    const RouteSettings& route = policy.RouteFor(unit.row.destination(), sender);
    if (!MatchesNextHop(filter.next_hop(), route, unit.row.last_remote())) return {};
  }
  return queue::MatchingRecipients(message, unit, listed);
}

void KeepSelected(const admin::QueueFilter& filter, const queue::QueueFilter& listed,
                  const PolicySnapshot& policy, absl::Time at,
                  std::vector<queue::MessageView>* messages) {
  std::erase_if(*messages, [&](const queue::MessageView& message) {
    const absl::Duration age =
        std::max(at - absl::FromUnixMicros(message.row.accepted_us()), absl::ZeroDuration());
    return age < absl::Seconds(filter.age_seconds_min()) ||
           (filter.age_seconds_max() != 0 && age >= absl::Seconds(filter.age_seconds_max())) ||
           std::ranges::all_of(
               message.units,
               [&](const queue::UnitView& unit) {
                 return SelectedRecipients(filter, listed, policy, message, unit).empty();
               });
  });
}

}  // namespace holdfast::node
