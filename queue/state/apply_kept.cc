// How copies are kept, dropped and redelivered; kept_copies.h has the rules.
#include <algorithm>

#include "queue/state/apply_step.h"
#include "queue/state/kept_copies.h"
#include "queue/state/keys.h"
#include "queue/state/rows.h"

namespace holdfast::queue {

void ApplyStep::ShareContent(const QueueId& id, MessageRow& message) {
  if (message.shares_content()) return;
  kept_.Share(id, message);
  SaveMessage(id, message);
}

void ApplyStep::KeepCopies(const command::AttemptOutcome& outcome, const UnitRow& before,
                           const UnitRow& after, MessageRow& message) {
  for (const command::RecipientOutcome& said : outcome.recipients()) {
    if (said.keep_seconds() == 0 && !message.envelope().has_redelivery()) continue;
    for (int i = 0; i < after.recipients_size(); ++i) {
      const bool was_open = before.recipients(i).end() == rows::RecipientRow::OPEN;
      if (after.recipients(i).recipient() != said.recipient() || !was_open) continue;
      KeepCopy(*QueueId::Parse(outcome.queue_id()), message, after.recipients(i),
               said.keep_seconds(), outcome.ended_us());
    }
  }
}

void ApplyStep::KeepCopy(const QueueId& id, MessageRow& message, const rows::RecipientRow& ended,
                         uint32_t keep_seconds, int64_t now_us) {
  const command::Envelope& envelope = message.envelope();
  const bool failed =
      ended.end() == rows::RecipientRow::BOUNCED || ended.end() == rows::RecipientRow::EXPIRED;
  const bool wanted =
      ended.end() == rows::RecipientRow::DELIVERED || (failed && !envelope.has_redelivery());
  if (!wanted || HasTemplate(message) || StateVersion() < kKeptStateVersion) return;
  const command::Recipient& recipient = envelope.recipients(static_cast<int>(ended.recipient()));
  if (recipient.address().size() > kCopyAddressBytesMax) return;
  const command::Redelivery& redelivery = envelope.redelivery();
  if (envelope.has_redelivery() && !redelivery.redirected()) {
    CopyKey source = *FromCommand(redelivery.source());
    source.address = recipient.address();
    const auto old = Load<rows::CopyRow>(tables_, EncodeCopyKey(source));
    if (old && (keep_seconds > 0 || old->failed())) kept_.Drop(source, command::DropCopies::PURGED);
  }
  if (keep_seconds == 0) return;
  ShareContent(id, message);
  rows::CopyRow copy;
  *copy.mutable_content() = message.bodies(0);
  copy.set_content_bytes(envelope.content_bytes());
  copy.set_keep_seconds(keep_seconds);
  copy.set_failed(failed);
  copy.set_orcpt(recipient.orcpt());
  copy.set_job(redelivery.job());
  kept_.Add({recipient.destination(), now_us, id, recipient.address()}, copy);
}

absl::Status ApplyStep::KeptCopies(const command::KeptCopies& kept) {
  if (StateVersion() < kKeptStateVersion) {
    return absl::FailedPreconditionError("the queue group is not at feature level 3 yet");
  }
  if (kept.has_drop()) return DropCopies(kept.drop());
  if (kept.has_begin()) return BeginRedelivery(kept.begin());
  if (kept.has_redeliver()) return Redeliver(kept.redeliver());
  return absl::InvalidArgumentError("the command names nothing");
}

absl::Status ApplyStep::DropCopies(const command::DropCopies& drop) {
  if (drop.copies_size() > kCopiesPerDropMax) return absl::InvalidArgumentError("too many copies");
  std::vector<absl::Status> items;
  for (const command::CopyId& id : drop.copies()) {
    const std::optional<CopyKey> key = FromCommand(id);
    const bool dropped = key && kept_.Drop(*key, drop.cause());
    items.push_back(dropped ? absl::OkStatus() : absl::NotFoundError("no such copy"));
  }
  return TakeItems(std::move(items));
}

absl::Status ApplyStep::BeginRedelivery(const command::BeginRedelivery& begin) {
  const std::optional<QueueId> job = QueueId::Parse(begin.job());
  if (!job) return absl::InvalidArgumentError("not a job id");
  if (tables_.Get(RedeliveryJobKey(*job))) return absl::AlreadyExistsError("the job exists");
  const std::vector<QueueId> jobs = ListRedeliveryJobs(tables_);
  if (jobs.size() == kRedeliveryJobsMax) tables_.Delete(RedeliveryJobKey(jobs.front()));
  rows::RedeliveryJobRow row;
  row.set_description(begin.description());
  tables_.PutNew(RedeliveryJobKey(*job), EncodeRow(row));
  return absl::OkStatus();
}

absl::Status ApplyStep::CheckRedelivered(const command::Enqueue& enqueue) const {
  const std::optional<QueueId> id = QueueId::Parse(enqueue.queue_id());
  if (!id || !FromCommand(enqueue.envelope().redelivery().source())) {
    return absl::InvalidArgumentError("not a queue id");
  }
  if (enqueue.body_count() != 0 || enqueue.chunk_count() != 0 || enqueue.has_fingerprint()) {
    return absl::InvalidArgumentError("a redelivery has no content of its own");
  }
  if (!enqueue.envelope().mailing().empty() || enqueue.envelope().has_variables()) {
    return absl::InvalidArgumentError("a redelivery belongs to no mailing");
  }
  HOLDFAST_RETURN_IF_ERROR(CheckUnknown(*id));
  const KeyRange chunks = ChunksOf(*id);
  const auto stop = [](std::string_view, std::string_view) { return false; };
  if (tables_.Scan(chunks.from, chunks.to, 1, stop).rows > 0) {
    return absl::InvalidArgumentError("a redelivery has the queue id of another submission");
  }
  return CheckEnvelope(enqueue.envelope());
}

std::vector<BodyRef> ApplyStep::ReferToSource(const command::Redelivery& redelivery) {
  const CopyKey source = *FromCommand(redelivery.source());
  if (!redelivery.waiting()) {
    const auto copy = Load<rows::CopyRow>(tables_, EncodeCopyKey(source));
    return copy ? kept_.Refer(copy->content()) : std::vector<BodyRef>();
  }
  std::optional<MessageRow> message = LoadMessage(source.queue_id);
  if (!message || message->held() || HasTemplate(*message)) return {};
  ShareContent(source.queue_id, *message);
  return kept_.Refer(message->bodies(0));
}

absl::Status ApplyStep::Redeliver(const command::Redeliver& redeliver) {
  const std::optional<QueueId> id = QueueId::Parse(redeliver.job());
  if (!id) return absl::InvalidArgumentError("not a job id");
  if (redeliver.messages_size() > kRedeliveredPerCommandMax) {
    return absl::InvalidArgumentError("too many messages");
  }
  auto job = Load<rows::RedeliveryJobRow>(tables_, RedeliveryJobKey(*id));
  if (!job) return absl::NotFoundError("no such job");
  if (job->done() || job->cursor() != redeliver.expected_cursor()) {
    return absl::AlreadyExistsError("this part of the job is queued already");
  }
  if (!redeliver.done() && redeliver.cursor() <= job->cursor()) {
    return absl::InvalidArgumentError("the cursor does not advance");
  }
  std::string_view previous_id;
  for (const command::Enqueue& enqueue : redeliver.messages()) {
    HOLDFAST_RETURN_IF_ERROR(CheckRedelivered(enqueue));
    if (enqueue.queue_id() <= previous_id) {
      return absl::InvalidArgumentError("the queue ids do not ascend");
    }
    previous_id = enqueue.queue_id();
  }
  for (const command::Enqueue& enqueue : redeliver.messages()) {
    std::vector<BodyRef> content = ReferToSource(enqueue.envelope().redelivery());
    if (content.empty()) continue;
    AcceptMessage(enqueue, std::move(content));
    job->set_messages(job->messages() + 1);
  }
  job->set_cursor(redeliver.cursor());
  job->set_done(redeliver.done());
  tables_.Put(RedeliveryJobKey(*id), EncodeRow(*job));
  return absl::OkStatus();
}

}  // namespace holdfast::queue
