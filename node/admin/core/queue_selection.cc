#include "node/admin/core/queue_selection.h"

#include <algorithm>

#include "node/admin/core/next_hop_names.h"
#include "queue/state/dead_letters.h"

namespace holdfast::node {

absl::Time SelectionTime(const admin::QueueActionRequest& request, absl::Time now) {
  if (!request.has_as_of()) return now;
  return absl::FromUnixSeconds(request.as_of().seconds()) +
         absl::Nanoseconds(request.as_of().nanos());
}

void KeepSelected(const admin::QueueFilter& filter, const PolicySnapshot& policy, absl::Time at,
                  std::vector<queue::MessageView>* messages) {
  KeepByNextHop(filter.next_hop(), policy, messages);
  std::erase_if(*messages, [&](const queue::MessageView& message) {
    const absl::Duration age =
        std::max(at - absl::FromUnixMicros(message.row.accepted_us()), absl::ZeroDuration());
    return age < absl::Seconds(filter.age_seconds_min()) ||
           (filter.age_seconds_max() != 0 && age >= absl::Seconds(filter.age_seconds_max())) ||
           (filter.quarantined() && !queue::IsQuarantined(message.row));
  });
}

}  // namespace holdfast::node
