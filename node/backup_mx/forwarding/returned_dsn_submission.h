// node/backup_mx/forwarding/returned_dsn_submission.h
// Replaces a DSN to an SRS address while it is submitted, as returned_dsn.h describes. Filters see
// the target's DSN, so this must be the last step before the queue.
// Threads: as smtp::Submission. Lifetime: `forwarder` outlives the result.
#pragma once

#include <memory>

#include "node/backup_mx/forwarding/forwarder.h"
#include "smtp/server/message_sink.h"

namespace holdfast::node {

// Returns `next` itself unless `envelope` is that of a bounce to a valid SRS address.
std::unique_ptr<smtp::Submission> InterceptReturnedDsn(
    const Forwarder& forwarder, std::shared_ptr<const smtp::Envelope> envelope,
    std::unique_ptr<smtp::Submission> next);

}  // namespace holdfast::node
