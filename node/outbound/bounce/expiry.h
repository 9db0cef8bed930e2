// node/outbound/bounce/expiry.h
// When queued mail expires. The current policy decides, so a changed expiry also applies to mail
// that is already queued, and a destination's rule applies only to its recipients. The expiry
// stored in the rows is that of the policy at acceptance, and decides nothing. Time during
// which the destination or the mailing is paused does not count, nor does the time before a
// requested release. A stream's expiry overrides that of the destination.
// Threads: any; pure.
#pragma once

#include <absl/time/time.h>

#include <string_view>

#include "node/outbound/limits/next_hops.h"
#include "node/replication/control/policy.h"
#include "queue/queue_view.h"

namespace holdfast::node {

// The expiry of the recipients at `destination`, a unit's routing key. `next_hops` lets pauses of
// next hops count that are known only from DNS.
absl::Time ExpiryOf(const queue::MessageView& message, std::string_view destination,
                    const PolicySnapshot& policy, const NextHops& next_hops = NextHops());
// When the last pending recipient expires.
absl::Time ExpiryOf(const queue::MessageView& message, const PolicySnapshot& policy);

}  // namespace holdfast::node
