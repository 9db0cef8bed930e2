// queue/state/mailing_keys.h
// The keys of mailings' rows, in the format of keys.h. Internal to queue/state.
//
//   E  mailing                                       MailingRow
//   F  mailing                                       MailingStatsRow
//   G  mailing                                       command::MailingState
//   L  mailing, batch number                         BatchRow
//   O  mailing, 'm', queue id                        empty: its queued messages
//   O  mailing, 'f', end time, queue id, recipient   FailureRow
//   P  'd', due time, mailing                        empty: mailings by due time, 0 while active
//   P  'c'                                           MailingChangesRow
//
// Threads: any; pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "queue/state/keys.h"

namespace holdfast::queue {

// Of the families E, F and G. Also the prefix of the mailing's keys in L and O.
std::string MailingKey(KeyFamily family, const QueueId& mailing);
std::string BatchKey(const QueueId& mailing, uint32_t number);
// `key` is a BatchKey().
uint32_t BatchNumberOf(std::string_view key);
std::string MailingMessagesPrefix(const QueueId& mailing);
std::string MailingMessageKey(const QueueId& mailing, const QueueId& message);
std::string FailuresPrefix(const QueueId& mailing);
std::string FailureKey(const QueueId& mailing, int64_t ended_us, const QueueId& message,
                       uint32_t recipient);
std::string DueMailingKey(int64_t due_us, const QueueId& mailing);
std::string MailingChangesKey();
// The id at the end of a key of the families E, F and G, a MailingMessageKey() or DueMailingKey().
QueueId LastIdOf(std::string_view key);
// The time in the FailureKey() of a cancelled recipient. There may be millions of them, so they
// come last, where a list of the other failures need not pass over them.
inline constexpr int64_t kCancelledKeyTime = INT64_MAX;

}  // namespace holdfast::queue
