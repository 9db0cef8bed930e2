// queue/state/mailings.h
// Mailings and campaigns in the queue groups: limits, placement, commands and the rows of one
// group. mailing_status.h adds the groups up, and docs/design/mailings.md gives the reasons.
//
// A mailing is one template and any number of recipients. Its submitter proposes, in this order:
//
//   TemplateCommand()  for each chunk, to HomeGroup(); later also to each group that gets a batch
//   BatchCommand()     for each batch, to BatchGroup()
//   ChangeCommand()    with START, to HomeGroup(), once all batches are committed
//
// The definition's envelope must name a stream.
// Each command may be repeated. The leaders do the rest (node/bulk/expansion): they copy the state
// from the home group, expand batches into messages with one recipient each, and end what is
// cancelled.
//
// A campaign is mail that was submitted message by message with the same Envelope.mailing. It has
// counters and a state, but no template, batches or end. Its first message in a group creates it.
// A mailing whose definition has Envelope.mailing is a part of that campaign: its recipients count
// in both, and either state stops its messages.
//
// Threads: any; pure.
// Errors:  readers return kNotFound if there is no such row, and otherwise fail as in rows.h.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "base/strong_id.h"
#include "proto/command.pb.h"
#include "proto/mailing_rows.pb.h"
#include "queue/state/queue_types.h"
#include "queue/state/tables.h"

namespace holdfast::queue {

// Part of the replicated state machine: changing one of these is a new state version.
inline constexpr uint32_t kMailingStateVersion = 3;
// Also adds failure rows for removed recipients, and ChangeMailing.judged for a resumption.
inline constexpr uint32_t kCampaignPartsStateVersion = 4;
inline constexpr size_t kMailingDefinitionBytesMax = 128 * 1024;
inline constexpr uint32_t kTemplateChunksMax = 32;
inline constexpr uint32_t kBatchesMax = 100'000;
inline constexpr uint32_t kBatchRecipientsMax = 10'000;
inline constexpr uint32_t kExpandedPerCommandMax = 200;
inline constexpr int kSweptPerCommandMax = 200;
inline constexpr absl::Duration kMailingKeptFor = absl::Hours(30 * 24);

inline constexpr size_t kTemplateChunkBytes = size_t{1} << 20;
// Of serialized MailingRecipients: all of a batch, and one with its variables and metadata.
inline constexpr size_t kBatchBytesMax = size_t{7} << 20;
inline constexpr size_t kMailingRecipientBytesMax = 64 * 1024;
inline constexpr absl::Duration kDraftKeptFor = absl::Hours(24);

// The ids of campaigns begin with this character, which no QueueIdGenerator reaches. Other ids
// whose first character would be this one must not be used for mailings.
inline constexpr char kCampaignIdStart = 'Z';
inline bool IsCampaign(const QueueId& mailing) { return mailing.text()[0] == kCampaignIdStart; }

// The group that decides the mailing's state, and counts its late feedback.
GroupId HomeGroup(const QueueId& mailing, uint32_t queue_groups);
// Batches are numbered from 0, and batch 0 is in the home group.
GroupId BatchGroup(const QueueId& mailing, uint32_t batch, uint32_t queue_groups);

struct MailingProposal {
  command::Command command;
  std::vector<std::string> bodies;
};

// Stores chunk `ordinal` of the template; chunk 0 creates the mailing in the group. Verdicts:
//   OK                   stored, now or before
//   kAlreadyExists       the group has this mailing with another definition or template
//   kFailedPrecondition  an earlier chunk is missing, or the mailing is no draft any more
MailingProposal TemplateCommand(const command::MailingDefinition& definition, uint32_t ordinal,
                                std::string chunk);
// `add` has all fields but `part_recipients`. kInvalidArgument: there are no recipients, one has no
// valid address or destination, or a limit above is exceeded. Verdicts:
//   OK                   stored by this command
//   kAlreadyExists       the group has a batch with this number: compare ReadBatch()'s digest
//   kNotFound            the group lacks the template, or a part of it
//   kFailedPrecondition  the mailing is no draft any more
absl::StatusOr<MailingProposal> BatchCommand(
    const QueueId& mailing, command::AddBatch add,
    const std::vector<command::MailingRecipient>& recipients, absl::Time now);
// Verdicts: OK, also if the state already was as requested; kNotFound; kFailedPrecondition, whose
// message is for users, such as "a cancelled mailing cannot be resumed".
command::Command ChangeCommand(const QueueId& mailing, command::ChangeMailing change,
                               absl::Time now);
// Copies a state to a group, and creates a campaign there. Verdicts: OK, also if the group has that
// version or a later one; kNotFound: the group has no part in the mailing.
command::Command CopyCommand(const command::MailingDefinition& definition,
                             const command::MailingState& state, absl::Time now);

absl::StatusOr<rows::MailingRow> ReadMailing(const TablesReader& reader, const QueueId& mailing);
absl::StatusOr<command::MailingState> ReadMailingState(const TablesReader& reader,
                                                       const QueueId& mailing);
absl::StatusOr<rows::MailingStatsRow> ReadMailingStats(const TablesReader& reader,
                                                       const QueueId& mailing);
absl::StatusOr<rows::BatchRow> ReadBatch(const TablesReader& reader, const QueueId& mailing,
                                         uint32_t number);
absl::StatusOr<rows::MailingChangesRow> ReadMailingChanges(const TablesReader& reader);

struct NumberedBatch {
  uint32_t number = 0;
  rows::BatchRow row;
};
// The group's batches from number `from` on, ascending.
absl::StatusOr<std::vector<NumberedBatch>> ListBatches(const TablesReader& reader,
                                                       const QueueId& mailing, uint32_t from,
                                                       size_t count_max);
// The mailings and campaigns that the group has a part in, ascending by id. Each is in its home
// group; a campaign gets there a moment after its first message.
absl::StatusOr<std::vector<rows::MailingRow>> ListMailings(const TablesReader& reader,
                                                           const std::optional<QueueId>& after,
                                                           size_t count_max);
// The queued messages of a mailing, ascending.
std::vector<QueueId> ListMailingMessages(const TablesReader& reader, const QueueId& mailing,
                                         const std::optional<QueueId>& after, size_t count_max);
// The mailings that are active in the group or due for removal. Continues at `cursor` (empty: the
// beginning) and advances it; it is empty again at the end.
std::vector<QueueId> ListDueMailings(const TablesReader& reader, absl::Time now, size_t count_max,
                                     std::string* cursor);

// The figures by which a mailing pauses itself.
command::MailingRates RatesOf(const rows::MailingStatsRow& stats);
// Whether batches may be expanded now. Past its deadline a paused mailing is expanded too, so that
// each recipient expires with a failure row.
bool MayExpand(const command::MailingState& state, absl::Time now);
// The message that an expansion creates for its recipient number `position`.
command::Enqueue ExpandedMessage(const command::Mailing& mailing, int position);

}  // namespace holdfast::queue
