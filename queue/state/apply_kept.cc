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
  const bool is_plain = !message.envelope().has_redelivery() && !message.envelope().is_notice();
  for (const command::RecipientOutcome& said : outcome.recipients()) {
    if (is_plain && said.keep_seconds() == 0 && said.result() == command::RESULT_DELIVERED)
      continue;
    for (int i = 0; i < after.recipients_size(); ++i) {
      const rows::RecipientRow& row = after.recipients(i);
      if (row.recipient() != said.recipient() || row.end() == before.recipients(i).end()) continue;
      if (before.recipients(i).end() != rows::RecipientRow::OPEN) continue;
      KeepCopy(*QueueId::Parse(outcome.queue_id()), message,
               {row, outcome.ended_us(), said.keep_seconds(), said.failure(),
                said.remote().empty() ? outcome.remote() : said.remote(), said.dsn_withheld(),
                !outcome.notices().empty(), /*in_doubt=*/false, before.held()});
    }
  }
}

void ApplyStep::KeepCopy(const QueueId& id, MessageRow& message, const EndedRecipient& ended) {
  const command::Envelope& envelope = message.envelope();
  const command::Redelivery& redelivery = envelope.redelivery();
  const rows::RecipientRow::End end = ended.row.end();
  const bool failed = end == rows::RecipientRow::BOUNCED || end == rows::RecipientRow::EXPIRED;
  if (StateVersion() >= kDeadLetterStateVersion) {
    if (envelope.has_redelivery()) CountJobEnd(redelivery.job(), end);
    const bool needs_no_report = envelope.is_notice() && SettleDsn(id, ended);
    if (failed || end == rows::RecipientRow::REMOVED) {
      return KeepDeadLetter(id, message, ended, needs_no_report);
    }
  }
  const bool wanted =
      end == rows::RecipientRow::DELIVERED || (failed && !envelope.has_redelivery());
  if (!wanted || HasTemplate(message) || StateVersion() < kKeptStateVersion) return;
  const auto& recipient = envelope.recipients(static_cast<int>(ended.row.recipient()));
  if (recipient.address().size() > kCopyAddressBytesMax) return;
  if (redelivery.redirected()) {
    NoteRedirected(redelivery, recipient.address());
  } else if (envelope.has_redelivery()) {
    CopyKey source = *FromCommand(redelivery.source());
    source.address = recipient.address();
    // Returns the end time of the linked copy.
    const auto supersede = [&]() -> int64_t {
      const auto old = Load<rows::CopyRow>(tables_, EncodeCopyKey(source));
      if (!old) return 0;
      if (ended.keep_seconds > 0 || old->failed()) kept_.Drop(source, command::DropCopies::PURGED);
      return old->linked_us();
    };
    source.ended_us = supersede();
    if (source.ended_us != 0) supersede();
  }
  if (ended.keep_seconds == 0) return;
  kept_.Add({recipient.destination(), ended.at_us, id, recipient.address()},
            NewCopy(id, message, ended));
}

rows::CopyRow ApplyStep::NewCopy(const QueueId& id, MessageRow& message,
                                 const EndedRecipient& ended) {
  if (ended.keep_seconds > 0) ShareContent(id, message);
  const command::Envelope& envelope = message.envelope();
  rows::CopyRow copy;
  *copy.mutable_content() = message.bodies(0);
  copy.set_content_bytes(envelope.content_bytes());
  copy.set_keep_seconds(ended.keep_seconds);
  copy.set_failed(ended.row.end() != rows::RecipientRow::DELIVERED);
  const auto& recipient = envelope.recipients(static_cast<int>(ended.row.recipient()));
  copy.set_orcpt(recipient.orcpt());
  *copy.mutable_providers() = recipient.providers();
  copy.set_forwarded_for(recipient.forwarded_for());
  copy.set_job(envelope.redelivery().job());
  return copy;
}

void ApplyStep::CountJobEnd(const std::string& job_id, rows::RecipientRow::End end) {
  const std::string key = RedeliveryJobKey(QueueId::Parse(job_id).value_or(QueueId()));
  auto job = Load<rows::RedeliveryJobRow>(tables_, key);
  if (!job) return;
  if (end == rows::RecipientRow::DELIVERED) {
    job->set_delivered(job->delivered() + 1);
  } else if (end == rows::RecipientRow::SUPPRESSED) {
    job->set_suppressed(job->suppressed() + 1);
  } else if (end == rows::RecipientRow::REMOVED) {
    job->set_removed(job->removed() + 1);
  } else {
    job->set_failed(job->failed() + 1);
  }
  tables_.Put(key, EncodeRow(*job));
}

absl::Status ApplyStep::KeptCopies(const command::KeptCopies& kept) {
  if (StateVersion() < kKeptStateVersion) {
    return absl::FailedPreconditionError("the queue group is not at feature level 3 yet");
  }
  if (kept.has_digest()) return Digest(kept.digest());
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
    if (key && drop.cause() != command::DropCopies::PURGED) NoteEviction(*key, drop.stamped_us());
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
  if (!message || HasTemplate(*message)) return {};
  const auto is_free = [](const OpenUnit& unit) { return !unit.row.held(); };
  if (message->held() && std::ranges::none_of(LoadOpenUnits(source.queue_id), is_free)) return {};
  ShareContent(source.queue_id, *message);
  return kept_.Refer(message->bodies(0));
}

void ApplyStep::RedeliverCopies(command::Enqueue enqueue, rows::RedeliveryJobRow* job) {
  const command::Redelivery& redelivery = enqueue.envelope().redelivery();
  std::optional<rows::CopyRow> source;
  auto claim = [&, key = *FromCommand(redelivery.source())](const std::string& address) mutable {
    key.address = address;
    const auto copy = Load<rows::CopyRow>(tables_, EncodeCopyKey(key));
    if (!copy || !WaitingRedelivery(tables_, key, *copy).empty()) {
      job->set_skipped(job->skipped() + 1);
      return false;
    }
    source = copy;
    source->set_redelivered_as(enqueue.queue_id());
    kept_.Update(key, *copy, *source);
    return true;
  };
  auto& recipients = *enqueue.mutable_envelope()->mutable_recipients();
  if (redelivery.redirected()) {
    if (redelivery.source_addresses().empty()) claim(redelivery.source().address());
    for (const std::string& address : redelivery.source_addresses()) claim(address);
  } else {
    for (auto one = recipients.begin(); one != recipients.end();) {
      one = claim(one->address()) ? one + 1 : recipients.erase(one);
    }
  }
  if (!source) return;
  enqueue.set_held(source->letter().has_held_reason() && !redelivery.redirected());
  enqueue.set_held_reason(source->letter().held_reason());
  AcceptMessage(enqueue, kept_.Refer(source->content()));
  job->set_messages(job->messages() + 1);
  job->set_recipients(job->recipients() + static_cast<uint64_t>(recipients.size()));
  if (!enqueue.held()) return;
  const QueueId id = *QueueId::Parse(enqueue.queue_id());
  MessageRow message = *LoadMessage(id);
  message.set_held_by(source->letter().held_by());
  SaveMessage(id, message);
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
  const bool is_tracked = StateVersion() >= kDeadLetterStateVersion;
  for (const command::Enqueue& enqueue : redeliver.messages()) {
    if (is_tracked && !enqueue.envelope().redelivery().waiting()) {
      RedeliverCopies(enqueue, &*job);
      continue;
    }
    std::vector<BodyRef> content = ReferToSource(enqueue.envelope().redelivery());
    if (content.empty()) continue;
    AcceptMessage(enqueue, std::move(content));
    job->set_messages(job->messages() + 1);
    if (is_tracked) job->set_recipients(job->recipients() + 1);
  }
  job->set_skipped(job->skipped() + redeliver.skipped());
  job->set_cursor(redeliver.cursor());
  job->set_done(redeliver.done());
  tables_.Put(RedeliveryJobKey(*id), EncodeRow(*job));
  return absl::OkStatus();
}

}  // namespace holdfast::queue
