// queue/state/mailing_entry.h
// One mailing while a command is applied, and the arithmetic of its state and statistics. Internal
// to queue/state.
// Threads: any; pure.
#pragma once

#include <cstdint>

#include "queue/state/mailings.h"

namespace holdfast::queue {

// Part of the replicated state machine, like the limits in mailings.h.
inline constexpr int kReceiversMax = 64;
inline constexpr int kReasonsMax = 32;
inline constexpr int kProgressPointsMax = 120;
inline constexpr int kMailingPausesMax = 32;
inline constexpr int kMailingChangesMax = 64;
inline constexpr size_t kExampleBytesMax = 160;

struct MailingEntry {
  QueueId id;
  command::MailingState state;
  rows::MailingStatsRow stats;
  // As in the tables.
  uint64_t stored_version = 0;
  uint64_t stored_waiting = 0;
  bool is_new = false;
};

// The state after `change`, which is `state` itself if that is as requested already.
// kFailedPrecondition, kInvalidArgument: the change is not allowed.
absl::StatusOr<command::MailingState> ChangedState(command::MailingState state, bool is_campaign,
                                                   const command::ChangeMailing& change,
                                                   int64_t now_us);

// Moves recipients from `waiting` to the counter of their end.
void CountEnded(RecipientEnd end, uint64_t recipients, rows::MailingCounts* counts);
// Adds recipients that ended at this time to the progress series.
void AddProgress(int64_t seconds, uint64_t delivered, uint64_t undelivered,
                 rows::MailingStatsRow* stats);
// Makes the series' intervals at least 2^bits seconds long.
void WidenProgress(uint32_t bits, rows::MailingStatsRow* stats);

}  // namespace holdfast::queue
