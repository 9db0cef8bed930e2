// queue/state/mailing_gate.h
// What scheduling and expiry need to know about a mailing or campaign (mailings.h).
// Threads: any; pure.
// Errors:  a row that cannot be read counts as absent; see TablesReader::status().
#pragma once

#include <absl/time/time.h>

#include <string_view>
#include <vector>

#include "queue/state/tables.h"

namespace holdfast::queue {

struct MailingPause {
  absl::Time from;
  absl::Time until;  // InfiniteFuture() while it lasts.
};

struct MailingGate {
  // From this time on, apply refuses the intents of its messages. InfinitePast() if it is paused or
  // cancelled. The leader ends the messages of a mailing that is cancelled or past its deadline.
  absl::Time closed_from = absl::InfiniteFuture();
  // Its mail does not age during these.
  std::vector<MailingPause> pauses;

  bool IsClosed(absl::Time now) const { return now >= closed_from; }
};

// `mailing` is the field of an Envelope or UnitRow. Open if it is empty or unknown. One small read.
MailingGate ReadMailingGate(const TablesReader& reader, std::string_view mailing);

}  // namespace holdfast::queue
