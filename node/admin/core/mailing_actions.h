// node/admin/core/mailing_actions.h
// The effect of `queue hold`, `release`, `remove` and `bounce` on the unexpanded mailings of a user
// (node/bulk/expansion/user_mailings.h).
// Threads: any that may wait.
#pragma once

#include <cstdint>

#include "base/clock.h"
#include "node/admin/core/admin_call.h"
#include "node/admin/core/admin_requests.h"

namespace holdfast::node {

class Groups;

// Does nothing unless the request selects all mail of a user, or its held or older mail. Adds the
// mailings to the response and to the audit log.
absl::Status ActOnSelectedMailings(Groups& groups, uint32_t queue_groups, const Clock& clock,
                                   const AdminCall& call, QueueAction action,
                                   const admin::QueueActionRequest& request,
                                   admin::QueueActionResponse* response);

}  // namespace holdfast::node
