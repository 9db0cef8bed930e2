// smtp/server/future_release.h
// The server's side of FUTURERELEASE (RFC 4865): a client asks with HOLDFOR or HOLDUNTIL that its
// message is not delivered before a given time.
// Threads: pure functions.
#pragma once

#include <absl/time/time.h>

#include <optional>
#include <string>

#include "smtp/protocol/reply.h"
#include "smtp/server/relay_policy.h"

namespace holdfast::smtp {

// "FUTURERELEASE 604800 2027-01-02T19:00:00Z"
std::string FutureReleaseKeyword(const ReleaseOffer& offer);

// Sets `mail.release_at` if its parameters ask for a hold, or returns the refusal. A time in the
// past releases the message at once.
std::optional<Reply> ReadFutureRelease(AdmissionPolicy& policy, const ClientFacts& client,
                                       MailCommand& mail);

}  // namespace holdfast::smtp
