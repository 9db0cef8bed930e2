// node/admin/core/queue_selection.h
// The conditions of an admin request that queue::ListMessages() does not apply.
// Threads: pure functions.
#pragma once

#include <absl/time/time.h>

#include <vector>

#include "node/replication/control/policy.h"
#include "proto/admin.pb.h"
#include "queue/queue_view.h"

namespace holdfast::node {

// The time from which the ages of the request's filter count.
absl::Time SelectionTime(const admin::QueueActionRequest& request, absl::Time now);

// The unit's open recipients that the filter selects, as indexes into the message's recipients.
// `listed` is FilterOf(filter).
std::vector<uint32_t> SelectedRecipients(const admin::QueueFilter& filter,
                                         const queue::QueueFilter& listed,
                                         const PolicySnapshot& policy,
                                         const queue::MessageView& message,
                                         const queue::UnitView& unit);

// Keeps the messages that have such a recipient, and the filter's ages at the time `at`.
void KeepSelected(const admin::QueueFilter& filter, const queue::QueueFilter& listed,
                  const PolicySnapshot& policy, absl::Time at,
                  std::vector<queue::MessageView>* messages);

}  // namespace holdfast::node
