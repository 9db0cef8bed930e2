// ops/cli/commands/queue_mailq.h
// `holdfast queue list --format postfix`, which mailq runs.
// Threads: one.
#pragma once

#include "ops/cli/core/session.h"

namespace holdfast::cli {

// Prints all selected messages. It omits the total if `request` has a filter, if a call fails, or
// if the node may not know all messages.
void ListLikePostfix(admin::QueueListRequest request, Session& session);

}  // namespace holdfast::cli
