// node/runtime/dispatch/keep_stamp.h
// Puts retention periods into commands, because apply reads no policy: StampKeepPeriods(),
// followed by StampDeadLetters().
// Threads: pure functions.
#pragma once

#include <absl/time/time.h>

#include <algorithm>
#include <cstdint>
#include <limits>

#include "node/outbound/bounce/backscatter.h"
#include "node/outbound/delivery/attempt.h"
#include "node/replication/control/hosted_domains.h"
#include "node/replication/control/policy.h"
#include "proto/command.pb.h"

namespace holdfast::node {

// 0 unless the recipient with this index is in a hosted domain that keeps copies.
inline uint32_t KeepSecondsOf(const command::Envelope& envelope, uint32_t recipient,
                              const PolicySnapshot& policy) {
  const HostedDomain* const domain =
      policy.Hosted(envelope.recipients(static_cast<int>(recipient)).destination());
  if (domain == nullptr) return 0;
  return static_cast<uint32_t>(
      std::clamp<int64_t>(absl::ToInt64Seconds(domain->profile->keep_delivered), 0,
                          std::numeric_limits<uint32_t>::max()));
}

// A longer period that the outcome already has stays.
inline void StampKeepPeriods(const command::Envelope& envelope, const PolicySnapshot& policy,
                             command::AttemptOutcome* outcome) {
  if (policy.hosted_domains()->empty()) return;
  for (command::RecipientOutcome& one : *outcome->mutable_recipients()) {
    if (one.result() == command::RESULT_DEFERRED || one.result() == command::RESULT_NOT_SENT) {
      continue;
    }
    one.set_keep_seconds(
        std::max(one.keep_seconds(), KeepSecondsOf(envelope, one.recipient(), policy)));
  }
}

// The same for the recipients that an operator bounces.
inline void StampKeepPeriods(const command::Envelope& envelope, const PolicySnapshot& policy,
                             command::Bounce* bounce) {
  for (int i = 0; i < bounce->recipients_size(); ++i) {
    const uint32_t seconds = KeepSecondsOf(envelope, bounce->recipients(i), policy);
    if (seconds == 0) continue;
    bounce->mutable_keep_seconds()->Resize(bounce->recipients_size(), 0);
    bounce->set_keep_seconds(i, std::max(bounce->keep_seconds(i), seconds));
  }
}

// Sets the retention period and the cause of each failure. The outcome begins with the report's
// recipients, in their order.
void StampDeadLetters(const command::Envelope& envelope, const AttemptReport& report,
                      const PolicySnapshot& policy, const KnownRecipientLookup& is_known,
                      command::AttemptOutcome* outcome);
void StampDeadLetters(const command::Envelope& envelope, const PolicySnapshot& policy,
                      command::Bounce* bounce);

}  // namespace holdfast::node
