// node/outbound/delivery/attempt_finding.h
// Converts an attempt's report into the host health information that the scheduler uses.
// Threads: pure functions.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "node/outbound/delivery/attempt.h"
#include "proto/queue_rows.pb.h"
#include "queue/schedule/scheduler_types.h"

namespace holdfast::node {

// A host that accepted the mail, or rejected it for reasons of the message, is up. A rate limit
// reply at any stage counts as throttling, whatever other recipients were told.
queue::AttemptEnded FindingOf(const queue::UnitKey& key, uint64_t attempt_id,
                              const AttemptReport& report);

// Whether the next attempt may start at once. Otherwise the scheduler must first see this result,
// since it may call for a backoff.
bool MayBeFollowedAtOnce(const AttemptReport& report);

// A failure as shared state keeps it. Only a remote's reply begins with a reply code, by which
// smtp::PublicReason() finds it.
std::string SharedFailureText(const smtp::Answer& answer);

// The report for an attempt that was skipped because the route is known to be down, throttled or
// paused. `why` is what other mail has met there, so the report has only the summary of a reply.
AttemptReport ReportWithoutAttempt(size_t recipients, const std::string& why, absl::Time now,
                                   smtp::ReplyRules rules = {});
// Appends to each such summary the last reply that the recipient itself got, as `unit` records it.
void AddOwnReplies(const std::vector<AttemptRecipient>& recipients,
                   const queue::rows::UnitRow& unit, AttemptReport* report);

// The first outcome that is a timeout, or a failed connection or TLS handshake; or nullptr.
const smtp::RecipientOutcome* FindUnanswered(const AttemptReport& report);

}  // namespace holdfast::node
