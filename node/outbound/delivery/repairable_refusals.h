// node/outbound/delivery/repairable_refusals.h
// RepairableRefusals makes two kinds of 5yz temporary, so that the mail is retried until expiry:
//   - A configured next hop (a route or a primary) refuses relaying, our address, or a sender that
//     passed SPF here. That is a fault in its configuration or in ours.
//   - A hosted mailbox is full, and the DSN would be withheld (backscatter.h).
// Threads: thread-compatible.
// Limits:  an instance logs one fault a minute.
#pragma once

#include <absl/time/time.h>

#include <optional>

#include "node/outbound/delivery/attempt.h"
#include "proto/command.pb.h"
#include "smtp/protocol/reply_meaning.h"

namespace holdfast::node {

// For a reply of a configured next hop. `passed_spf`: the sender passed SPF on arrival.
bool IsConfigurationFault(const smtp::ReplyMeaning& meaning, bool passed_spf);

class RepairableRefusals {
 public:
  // Returns the report to record instead, if it has any such refusal.
  std::optional<AttemptReport> Defer(const AttemptTask& task, const command::Envelope& envelope,
                                     const AttemptReport& report);

 private:
  void LogFault(const AttemptTask& task, const AttemptReport& report, const smtp::Answer& answer);

  absl::Time logged_at_ = absl::InfinitePast();
};

}  // namespace holdfast::node
