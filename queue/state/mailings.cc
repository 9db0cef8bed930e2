#include "queue/state/mailings.h"

#include <algorithm>
#include <utility>

#include "base/crc32c.h"
#include "base/text.h"
#include "base/utf8.h"
#include "queue/state/apply_step.h"
#include "queue/state/mailing_keys.h"
#include "queue/state/rows.h"

namespace holdfast::queue {
namespace {

// One part becomes one command of at most 1 MiB, and a batch has at most 64 parts.
constexpr size_t kPartBytesEnough = 640 * 1024;
constexpr size_t kMailingAddressBytesMax = 1024;

command::Command MailingCommand(std::string_view mailing, absl::Time now) {
  command::Command command;
  command.mutable_mailing()->set_id(std::string(mailing));
  command.mutable_mailing()->set_stamped_us(absl::ToUnixMicros(now));
  return command;
}

// Whatever passes here must pass expansion, or its batch would never end.
absl::Status CheckMailingRecipient(const command::MailingRecipient& recipient) {
  const std::string& address = recipient.address();
  const auto is_control = [](unsigned char c) { return c < ' ' || c == 0x7F; };
  if (address.empty() || address.size() > kMailingAddressBytesMax || !IsUtf8(address) ||
      std::any_of(address.begin(), address.end(), is_control) ||
      !IsDestination(recipient.destination()) || !IsUtf8(recipient.destination())) {
    return absl::InvalidArgumentError("a recipient has an invalid address");
  }
  if (!IsUtf8(recipient.metadata())) {
    return absl::InvalidArgumentError("a recipient's metadata is not UTF-8");
  }
  if (recipient.ByteSizeLong() > kMailingRecipientBytesMax) {
    return absl::InvalidArgumentError("a recipient's variables and metadata are too large");
  }
  return absl::OkStatus();
}

template <typename Row>
absl::StatusOr<Row> ReadMailingRow(const TablesReader& reader, const std::string& key) {
  const std::optional<std::string> value = reader.Get(key);
  if (!value) {
    HOLDFAST_RETURN_IF_ERROR(reader.status());
    return absl::NotFoundError("no such row");
  }
  Row row;
  HOLDFAST_RETURN_IF_ERROR(DecodeRow(*value, &row));
  return row;
}

// The keys with `prefix` and an id greater than `after`.
KeyRange IdsAfter(const std::string& prefix, const std::optional<QueueId>& after) {
  KeyRange range = PrefixRange(prefix);
  if (after) range.from.append(after->text()).push_back('\0');
  return range;
}

}  // namespace

GroupId HomeGroup(const QueueId& mailing, uint32_t queue_groups) {
  return BatchGroup(mailing, 0, queue_groups);
}

GroupId BatchGroup(const QueueId& mailing, uint32_t batch, uint32_t queue_groups) {
  const uint64_t position = uint64_t{Crc32c(mailing.text())} + batch;
  return GroupId(static_cast<uint32_t>(1 + position % queue_groups));
}

MailingProposal TemplateCommand(const command::MailingDefinition& definition, uint32_t ordinal,
                                std::string chunk) {
  MailingProposal proposal;
  proposal.command = MailingCommand(definition.id(), absl::FromUnixMicros(definition.created_us()));
  command::AddTemplate& add = *proposal.command.mutable_mailing()->mutable_add_template();
  *add.mutable_definition() = definition;
  add.set_ordinal(ordinal);
  proposal.bodies.push_back(std::move(chunk));
  return proposal;
}

absl::StatusOr<MailingProposal> BatchCommand(
    const QueueId& mailing, command::AddBatch add,
    const std::vector<command::MailingRecipient>& recipients, absl::Time now) {
  if (recipients.empty() || recipients.size() > kBatchRecipientsMax) {
    return MakeStatus(absl::StatusCode::kInvalidArgument, "a batch has 1 to {} recipients",
                      kBatchRecipientsMax);
  }
  MailingProposal proposal;
  add.clear_part_recipients();
  rows::BatchBody part;
  size_t part_bytes = 0;
  size_t bytes = 0;
  for (const command::MailingRecipient& recipient : recipients) {
    HOLDFAST_RETURN_IF_ERROR(CheckMailingRecipient(recipient));
    *part.add_recipients() = recipient;
    part_bytes += recipient.ByteSizeLong();
    const auto count = static_cast<uint32_t>(part.recipients_size());
    const bool is_full = count == kExpandedPerCommandMax || part_bytes >= kPartBytesEnough;
    if (!is_full && &recipient != &recipients.back()) continue;
    bytes += std::exchange(part_bytes, 0);
    if (bytes > kBatchBytesMax) {
      return MakeStatus(absl::StatusCode::kInvalidArgument,
                        "the batch is larger than {} MiB; use more batches", kBatchBytesMax >> 20);
    }
    add.add_part_recipients(count);
    proposal.bodies.push_back(part.SerializeAsString());
    part.Clear();
  }
  proposal.command = MailingCommand(mailing.text(), now);
  *proposal.command.mutable_mailing()->mutable_add_batch() = std::move(add);
  return proposal;
}

command::Command ChangeCommand(const QueueId& mailing, command::ChangeMailing change,
                               absl::Time now) {
  command::Command command = MailingCommand(mailing.text(), now);
  *command.mutable_mailing()->mutable_change() = std::move(change);
  return command;
}

command::Command CopyCommand(const command::MailingDefinition& definition,
                             const command::MailingState& state, absl::Time now) {
  command::Command command = MailingCommand(definition.id(), now);
  command::CopyMailingState& copy = *command.mutable_mailing()->mutable_copy();
  *copy.mutable_state() = state;
  if (definition.template_chunks() == 0) *copy.mutable_campaign() = definition;
  return command;
}

absl::StatusOr<rows::MailingRow> ReadMailing(const TablesReader& reader, const QueueId& mailing) {
  return ReadMailingRow<rows::MailingRow>(reader, MailingKey(KeyFamily::kMailing, mailing));
}

absl::StatusOr<command::MailingState> ReadMailingState(const TablesReader& reader,
                                                       const QueueId& mailing) {
  return ReadMailingRow<command::MailingState>(reader,
                                               MailingKey(KeyFamily::kMailingState, mailing));
}

absl::StatusOr<rows::MailingStatsRow> ReadMailingStats(const TablesReader& reader,
                                                       const QueueId& mailing) {
  return ReadMailingRow<rows::MailingStatsRow>(reader,
                                               MailingKey(KeyFamily::kMailingStats, mailing));
}

absl::StatusOr<rows::BatchRow> ReadBatch(const TablesReader& reader, const QueueId& mailing,
                                         uint32_t number) {
  return ReadMailingRow<rows::BatchRow>(reader, BatchKey(mailing, number));
}

absl::StatusOr<rows::MailingChangesRow> ReadMailingChanges(const TablesReader& reader) {
  return ReadMailingRow<rows::MailingChangesRow>(reader, MailingChangesKey());
}

absl::StatusOr<std::vector<NumberedBatch>> ListBatches(const TablesReader& reader,
                                                       const QueueId& mailing, uint32_t from,
                                                       size_t count_max) {
  std::vector<NumberedBatch> batches;
  absl::Status decoded;
  reader.Scan(BatchKey(mailing, from), BatchKey(mailing, kBatchesMax), count_max,
              [&](std::string_view key, std::string_view value) {
                batches.push_back({BatchNumberOf(key), {}});
                decoded = DecodeRow(value, &batches.back().row);
                return decoded.ok();
              });
  HOLDFAST_RETURN_IF_ERROR(decoded);
  HOLDFAST_RETURN_IF_ERROR(reader.status());
  return batches;
}

absl::StatusOr<std::vector<rows::MailingRow>> ListMailings(const TablesReader& reader,
                                                           const std::optional<QueueId>& after,
                                                           size_t count_max) {
  std::vector<rows::MailingRow> mailings;
  absl::Status decoded;
  const KeyRange range = IdsAfter(FamilyPrefix(KeyFamily::kMailing), after);
  reader.Scan(range.from, range.to, count_max, [&](std::string_view, std::string_view value) {
    decoded = DecodeRow(value, &mailings.emplace_back());
    return decoded.ok();
  });
  HOLDFAST_RETURN_IF_ERROR(decoded);
  HOLDFAST_RETURN_IF_ERROR(reader.status());
  return mailings;
}

std::vector<QueueId> ListMailingMessages(const TablesReader& reader, const QueueId& mailing,
                                         const std::optional<QueueId>& after, size_t count_max) {
  std::vector<QueueId> messages;
  const KeyRange range = IdsAfter(MailingMessagesPrefix(mailing), after);
  reader.Scan(range.from, range.to, count_max, [&](std::string_view key, std::string_view) {
    messages.push_back(LastIdOf(key));
    return true;
  });
  return messages;
}

std::vector<QueueId> ListDueMailings(const TablesReader& reader, absl::Time now, size_t count_max,
                                     std::string* cursor) {
  std::vector<QueueId> mailings;
  const std::string from = cursor->empty() ? DueMailingKey(0, QueueId()) : *cursor;
  const std::string to = DueMailingKey(absl::ToUnixMicros(now), QueueId());
  cursor->clear();
  if (from >= to) return mailings;
  reader.Scan(from, to, count_max, [&](std::string_view key, std::string_view) {
    mailings.push_back(LastIdOf(key));
    if (mailings.size() == count_max) cursor->assign(key).push_back('\0');
    return true;
  });
  return mailings;
}

command::Enqueue ExpandedMessage(const command::Mailing& mailing, int position) {
  const command::ExpandBatch& expand = mailing.expand();
  const command::MailingRecipient& recipient = expand.recipients(position);
  command::Enqueue enqueue;
  enqueue.set_queue_id(expand.queue_ids(position));
  enqueue.set_accepted_us(mailing.stamped_us());
  enqueue.set_due_us(mailing.stamped_us());
  enqueue.set_expires_us(expand.expires_us());
  command::Envelope& envelope = *enqueue.mutable_envelope();
  envelope = expand.envelope();
  envelope.set_mailing(mailing.id());
  envelope.set_message_id(format("<{}@{}>", enqueue.queue_id(), expand.message_id_domain()));
  envelope.set_variables(recipient.variables());
  if (recipient.smtputf8()) envelope.set_smtputf8(true);
  if (!recipient.metadata().empty()) envelope.set_metadata(recipient.metadata());
  if (recipient.has_rules()) {
    envelope.mutable_rules()->MergeFrom(recipient.rules());
    *envelope.mutable_recipients() = recipient.delivered_to();
    for (command::Recipient& one : *envelope.mutable_recipients()) {
      if (!one.is_copy()) *one.mutable_providers() = recipient.providers();
    }
    return enqueue;
  }
  command::Recipient& only = *envelope.add_recipients();
  only.set_address(recipient.address());
  only.set_destination(recipient.destination());
  *only.mutable_providers() = recipient.providers();
  return enqueue;
}

}  // namespace holdfast::queue
