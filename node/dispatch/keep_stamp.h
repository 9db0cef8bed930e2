// node/dispatch/keep_stamp.h
// Puts the `keep_delivered` of a hosted domain into an outcome, because apply reads no policy. Only
// for a group at queue::kKeptStateVersion.
// Threads: a pure function.
#pragma once

#include <absl/time/time.h>

#include <algorithm>
#include <cstdint>
#include <limits>

#include "node/control/hosted_domains.h"
#include "node/control/policy.h"
#include "proto/command.pb.h"

namespace holdfast::node {

// A longer period that the outcome already has stays.
inline void StampKeepPeriods(const command::Envelope& envelope, const PolicySnapshot& policy,
                             command::AttemptOutcome* outcome) {
  if (policy.hosted_domains()->empty()) return;
  for (command::RecipientOutcome& one : *outcome->mutable_recipients()) {
    if (one.result() == command::RESULT_DEFERRED || one.result() == command::RESULT_NOT_SENT) {
      continue;
    }
    const HostedDomain* const domain =
        policy.Hosted(envelope.recipients(static_cast<int>(one.recipient())).destination());
    if (domain == nullptr) continue;
    one.set_keep_seconds(static_cast<uint32_t>(
        std::clamp<int64_t>(absl::ToInt64Seconds(domain->profile->keep_delivered),
                            one.keep_seconds(), std::numeric_limits<uint32_t>::max())));
  }
}

}  // namespace holdfast::node
