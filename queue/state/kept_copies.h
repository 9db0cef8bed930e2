// queue/state/kept_copies.h
// Kept copies: what a group retains of mail that has left its queue, and how to read it.
//
//  - A copy is one message for one recipient. The command that ends the recipient says for how long
//    it is kept, and the copy stays until a DropCopies command names it.
//  - Content is stored once. Its copies and the messages that still need it hold counted references
//    to one SharedContentRow, and its bodies end with the last reference.
//  - A redelivery is a new message that refers to the same content. Once it is delivered to the
//    original recipient, its copy replaces the old one, so each mailbox has one copy of a message,
//    with the time of the last delivery.
//  - From state version 4 on, the copies of undelivered mail are dead letters (dead_letters.h), and
//    a copy is not queued again while its redelivery waits.
//  - A job's cursor advances in the command that queues its messages, so it queues each once.
//  - The queue's totals and lists do not include copies.
//
// Threads: any; a reader is used by one thread at a time.
// Errors:  as in rows.h.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "proto/command.pb.h"
#include "proto/queue_rows.pb.h"
#include "queue/state/keys.h"
#include "queue/state/tables.h"

namespace holdfast::queue {

// Part of the replicated state machine: changing one of these is a new state version.
inline constexpr uint32_t kKeptStateVersion = 3;
inline constexpr size_t kCopyAddressBytesMax = 1024;  // Part of a key. SMTP admits no longer one.
inline constexpr int kCopiesPerDropMax = 1000;
inline constexpr int kRedeliveredPerCommandMax = 200;
inline constexpr size_t kRedeliveryJobsMax = 100;  // Then the oldest is forgotten.

// Zeroes if there is no such row.
absl::StatusOr<rows::KeptTotalsRow> ReadKeptTotals(const TablesReader& reader);
absl::StatusOr<rows::KeptDestinationRow> ReadKeptDestination(const TablesReader& reader,
                                                             std::string_view destination);
// kNotFound if there is no such row.
absl::StatusOr<rows::CopyRow> ReadCopy(const TablesReader& reader, const CopyKey& key);
absl::StatusOr<rows::SharedContentRow> ReadSharedContent(const TablesReader& reader,
                                                         const rows::BodyRefRow& first_body);
absl::StatusOr<rows::RedeliveryJobRow> ReadRedeliveryJob(const TablesReader& reader,
                                                         const QueueId& job);

// The ids of the group's jobs, the oldest first.
std::vector<QueueId> ListRedeliveryJobs(const TablesReader& reader);
// The first `max` copies of one period that ended in [from_us, to_us), the oldest first.
std::vector<CopyKey> ListOldestCopies(const TablesReader& reader,
                                      const rows::KeptTotalsRow::Period& period, int64_t from_us,
                                      int64_t to_us, size_t max);

command::Command DropCommand(command::DropCopies::Cause cause, const std::vector<CopyKey>& copies);
command::CopyId ToCommand(const CopyKey& key);
// nullopt: it cannot be the key of a copy.
std::optional<CopyKey> FromCommand(const command::CopyId& id);
// A copy of `envelope` whose cost does not depend on the number of recipients.
command::Envelope WithoutRecipients(command::Envelope& envelope);

}  // namespace holdfast::queue
