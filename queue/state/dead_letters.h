// queue/state/dead_letters.h
// Dead letters: the kept copies (kept_copies.h) of recipients that were not delivered.
//
//  - A dead letter records why its recipient ended, and the state of its DSN. The command that ends
//    the DSN updates that state.
//  - It is unreported if the DSN was withheld, was impossible or failed. Unreported dead letters
//    are numbered and counted by domain, so a digest knows what is new without reading them.
//  - A failed digest is never unreported. Nor is a failed DSN, if the dead letters that it was to
//    report become unreported instead.
//  - A failed redelivery renews the dead letter, or adds one beside the delivered copy.
//  - Failed mail that was redelivered to another mailbox stays, but is no longer unreported.
//  - The messages of a mailing leave none.
//
// The keys of KeyFamily::kDeadLetter have a second letter:
//
//   a  category, retention, then as in family A      empty: dead letters by age
//   i  queue id, key of the copy                     empty
//   u  destination, never known?, ~sequence          key of the copy: what a digest lists
//   s  destination                                   UnreportedRow
//   n  queue id of a DSN                             QueuedDsnRow
//   g  contact                                       command::DigestState
//
// Threads: any; a reader is used by one thread at a time.
// Errors:  as in rows.h. Lists leave errors in the reader's status.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "queue/state/kept_copies.h"

namespace holdfast::queue {

// Part of the replicated state machine: changing one of these is a new state version.
inline constexpr uint32_t kDeadLetterStateVersion = 4;
// Holds mail whose route does not lead to its provider. That is no quarantine, and never expires.
inline constexpr std::string_view kProviderHoldActor = "provider fields";
inline constexpr size_t kLetterReasonBytesMax = 300;
// A dead letter that expires sooner may be gone before the next daily digest.
inline constexpr absl::Duration kDigestReach = absl::Hours(25);

bool IsUnreported(const rows::DeadLetter& letter);
// The sender has a DSN, or one is queued.
bool IsSenderTold(const rows::DeadLetter& letter);
rows::CopyCategory CategoryOf(const rows::CopyRow& copy);
// Spam, and mail for never-known recipients.
bool IsJunk(rows::CopyCategory category);
// Held by a milter, or because attempting it crashes nodes.
bool IsQuarantined(const rows::MessageRow& message);
// Whether a hold by this actor is a quarantine.
bool IsQuarantineActor(std::string_view held_by);
// The queue id of a queued redelivery of this copy or of its linked one; empty: there is none.
std::string WaitingRedelivery(const TablesReader& reader, CopyKey key, const rows::CopyRow& copy);

std::vector<CopyKey> ListDeadLetters(const TablesReader& reader, const QueueId& message);
// A destination's unreported failures except spam: known recipients first, then the newest first.
std::vector<CopyKey> ListUnreported(const TablesReader& reader, std::string_view destination,
                                    size_t max);
// The destinations with unreported dead letters that follow `after`, ascending.
std::vector<std::pair<std::string, rows::UnreportedRow>> ListUnreportedDestinations(
    const TablesReader& reader, std::string_view after, size_t max);
// Zeroes if there is no such row. An empty `contact` is the postmaster.
absl::StatusOr<command::DigestState> ReadDigestState(const TablesReader& reader,
                                                     std::string_view contact);
// When the group began to keep dead letters; InfiniteFuture() if it has not.
absl::StatusOr<absl::Time> ReadDeadLettersSince(const TablesReader& reader);

// For queue/state.
enum class LetterKeyKind : char {
  kAge = 'a',
  kId = 'i',
  kListed = 'u',
  kUnreported = 's',
  kQueuedDsn = 'n',
  kDigest = 'g',
};
std::string LetterKey(LetterKeyKind kind, std::string_view rest = {});
// What precedes a key of family A in the age index of this category.
std::string AgeIndexPrefix(rows::CopyCategory category);
// The keys and values of all index rows of a copy.
std::vector<std::pair<std::string, std::string>> IndexRowsOf(const CopyKey& key,
                                                             const rows::CopyRow& copy);
// Adds to the counter of an unreported category.
void CountUnreported(rows::CopyCategory category, int64_t change, rows::UnreportedRow* row);

}  // namespace holdfast::queue
