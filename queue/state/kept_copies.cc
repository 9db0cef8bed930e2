#include "queue/state/kept_copies.h"

#include "queue/state/dead_letters.h"
#include "queue/state/queue_state.h"

namespace holdfast::queue {

std::vector<QueueId> ListRedeliveryJobs(const TablesReader& reader) {
  std::vector<QueueId> jobs;
  const KeyRange range = PrefixRange(FamilyPrefix(KeyFamily::kRedeliveryJob));
  reader.Scan(range.from, range.to, kRedeliveryJobsMax,
              [&jobs](std::string_view key, std::string_view) {
                if (const std::optional<QueueId> job = DecodeQueueIdKey(key)) jobs.push_back(*job);
                return true;
              });
  return jobs;
}

std::vector<CopyKey> ListOldestCopies(const TablesReader& reader,
                                      const rows::KeptTotalsRow::Period& period, int64_t from_us,
                                      int64_t to_us, size_t max) {
  std::vector<CopyKey> copies;
  if (from_us >= to_us || max == 0) return copies;
  const KeyRange range = CopiesByAge(period.keep_seconds(), from_us, to_us);
  const std::string prefix = AgeIndexPrefix(period.category());
  reader.Scan(prefix + range.from, prefix + range.to, max,
              [&](std::string_view key, std::string_view) {
                key.remove_prefix(prefix.size());
                if (std::optional<CopyKey> copy = DecodeCopyAgeKey(key))
                  copies.push_back(*std::move(copy));
                return true;
              });
  return copies;
}

command::Command DropCommand(command::DropCopies::Cause cause, const std::vector<CopyKey>& copies) {
  command::Command command;
  command::DropCopies& drop = *command.mutable_kept_copies()->mutable_drop();
  drop.set_cause(cause);
  for (const CopyKey& key : copies) *drop.add_copies() = ToCommand(key);
  return command;
}

command::CopyId ToCommand(const CopyKey& key) {
  command::CopyId id;
  id.set_destination(key.destination);
  id.set_ended_us(key.ended_us);
  id.set_queue_id(key.queue_id.ToString());
  id.set_address(key.address);
  return id;
}

std::optional<CopyKey> FromCommand(const command::CopyId& id) {
  const std::optional<QueueId> queue_id = QueueId::Parse(id.queue_id());
  const bool fits = id.destination().size() <= kDestinationBytesMax &&
                    !id.destination().contains('\0') && id.address().size() <= kCopyAddressBytesMax;
  if (!queue_id || !fits) return std::nullopt;
  return CopyKey{id.destination(), id.ended_us(), *queue_id, id.address()};
}

command::Envelope WithoutRecipients(command::Envelope& envelope) {
  google::protobuf::RepeatedPtrField<command::Recipient> recipients;
  recipients.Swap(envelope.mutable_recipients());
  command::Envelope rest = envelope;
  recipients.Swap(envelope.mutable_recipients());
  return rest;
}

}  // namespace holdfast::queue
