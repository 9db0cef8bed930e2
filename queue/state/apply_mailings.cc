// The commands of mailings and campaigns; mailings.h has the rules.
#include <algorithm>
#include <utility>

#include "queue/state/apply_step.h"
#include "queue/state/mailing_entry.h"
#include "queue/state/mailing_keys.h"

namespace holdfast::queue {
namespace {

constexpr size_t kBatchDigestBytesMax = 64;
constexpr size_t kBatchesPerSweepMax = 16;
constexpr uint32_t kRecipientsPerSweepEnough = 1000;
constexpr size_t kRowsPerPurgeMax = 1000;
// Leaves room for adding retention periods.
constexpr int64_t kMailingTimeMax = int64_t{1} << 62;

// True if the range is empty afterwards.
bool PurgeSomeRows(Tables& tables, const KeyRange& range) {
  std::vector<std::string> keys;
  tables.Scan(range.from, range.to, kRowsPerPurgeMax, [&](std::string_view key, std::string_view) {
    keys.emplace_back(key);
    return true;
  });
  for (const std::string& key : keys) tables.Delete(key);
  return keys.size() < kRowsPerPurgeMax;
}

}  // namespace

// One command::Mailing while it is applied.
class MailingStep {
 public:
  MailingStep(ApplyStep& step, const command::Mailing& mailing, const QueueId& id)
      : step_(step),
        tables_(step.tables_),
        mailing_(mailing),
        id_(id),
        now_us_(mailing.stamped_us()),
        entry_(step.mailings_.Find(id.text())) {}

  absl::Status Run() {
    if (mailing_.has_add_template()) return AddTemplate(mailing_.add_template());
    if (mailing_.has_change()) return Change(mailing_.change());
    if (mailing_.has_copy()) return Copy(mailing_.copy());
    if (entry_ == nullptr) return absl::NotFoundError("no such mailing");
    if (mailing_.has_purge()) return Purge(mailing_.purge());
    const uint64_t before = entry_->stats.unexpanded();
    absl::Status verdict = absl::InvalidArgumentError("the command names nothing");
    if (mailing_.has_add_batch()) verdict = AddBatch(mailing_.add_batch());
    if (mailing_.has_expand()) verdict = Expand(mailing_.expand());
    if (mailing_.has_sweep()) verdict = Sweep(mailing_.sweep());
    if (const auto added = static_cast<int64_t>(entry_->stats.unexpanded() - before); added != 0) {
      step_.ledger_.subqueues().AddUnexpanded(LoadRow().definition().envelope().stream(), added);
      step_.mailings_.OnBatchesChanged(*entry_, added, mailing_.has_sweep() || IsCancelled(),
                                       now_us_);
    }
    return verdict;
  }

 private:
  using State = command::MailingState;

  rows::MailingRow LoadRow() const {
    return Load<rows::MailingRow>(tables_, MailingKey(KeyFamily::kMailing, id_))
        .value_or(rows::MailingRow());
  }
  std::vector<NumberedBatch> NextBatches(size_t count_max) const {
    auto batches = ListBatches(tables_, id_, entry_->stats.next_batch(), count_max);
    HOLDFAST_CHECK(batches.ok()) << "batches of mailing " << id_ << ": " << batches.status();
    return *std::move(batches);
  }
  bool IsCancelled() const { return entry_->state.phase() == State::CANCELLED; }
  bool IsPastDeadline() const {
    return entry_->state.not_after_us() != 0 && now_us_ >= entry_->state.not_after_us();
  }
  absl::Status CheckDraft() const {
    if (entry_ == nullptr || entry_->state.phase() == State::DRAFT) return absl::OkStatus();
    return absl::FailedPreconditionError("the mailing is no longer a draft");
  }

  absl::Status CheckDefinition(const command::MailingDefinition& definition) const;
  absl::Status FindOrCreateCampaign(const command::MailingDefinition& campaign);
  absl::Status AddTemplate(const command::AddTemplate& add);
  absl::Status AddBatch(const command::AddBatch& add);
  absl::Status Change(const command::ChangeMailing& change);
  absl::Status Copy(const command::CopyMailingState& copy);
  absl::StatusOr<std::vector<command::Enqueue>> MessagesOf(const command::ExpandBatch& expand);
  absl::Status Expand(const command::ExpandBatch& expand);
  // Ends the bodies of the batch's first `count` parts, and returns the number of their recipients.
  uint32_t TakeParts(NumberedBatch& batch, int count);
  absl::Status Sweep(const command::SweepMailing& sweep);
  // Returns the number of recipients that it ended.
  uint32_t EndMessage(const QueueId& id, rows::RecipientRow::End end, const rows::AuditRow& cause);
  absl::Status Purge(const command::PurgeMailing& purge);

  ApplyStep& step_;
  Tables& tables_;
  const command::Mailing& mailing_;
  const QueueId id_;
  const int64_t now_us_;
  MailingEntry* entry_;  // Null: the group has no such mailing.
};

absl::Status ApplyStep::Mailing(const command::Mailing& mailing) {
  if (StateVersion() < kMailingStateVersion) {
    return absl::FailedPreconditionError("the queue group is not at feature level 3 yet");
  }
  const std::optional<QueueId> id = QueueId::Parse(mailing.id());
  if (!id || mailing.stamped_us() <= 0 || mailing.stamped_us() > kMailingTimeMax) {
    return absl::InvalidArgumentError("invalid mailing id or time");
  }
  return MailingStep(*this, mailing, *id).Run();
}

absl::Status MailingStep::CheckDefinition(const command::MailingDefinition& definition) const {
  if (definition.id() != id_.text() || definition.template_chunks() > kTemplateChunksMax ||
      (definition.template_chunks() == 0) != IsCampaign(id_) ||
      definition.ByteSizeLong() > kMailingDefinitionBytesMax ||
      definition.envelope().stream().empty() || !definition.envelope().recipients().empty() ||
      definition.envelope().has_redelivery()) {
    return absl::InvalidArgumentError("invalid definition of a mailing");
  }
  // Its messages must pass the same check later.
  command::Envelope sample = definition.envelope();
  sample.add_recipients()->set_address("sample");
  sample.mutable_recipients(0)->set_destination("sample");
  return step_.CheckEnvelope(sample);
}

absl::Status MailingStep::FindOrCreateCampaign(const command::MailingDefinition& campaign) {
  if (entry_ != nullptr) return absl::OkStatus();
  if (!IsCampaign(id_) || campaign.id().empty()) return absl::NotFoundError("no such mailing");
  HOLDFAST_RETURN_IF_ERROR(CheckDefinition(campaign));
  entry_ = &step_.mailings_.Create(campaign, now_us_);
  return absl::OkStatus();
}

absl::Status MailingStep::AddTemplate(const command::AddTemplate& add) {
  HOLDFAST_RETURN_IF_ERROR(CheckDefinition(add.definition()));
  if (step_.bodies_.size() != 1 || add.ordinal() >= add.definition().template_chunks()) {
    return absl::InvalidArgumentError("invalid chunk of a template");
  }
  const BodyRef& body = step_.bodies_[0];
  rows::MailingRow row = LoadRow();
  if (entry_ != nullptr &&
      row.definition().SerializeAsString() != add.definition().SerializeAsString()) {
    return absl::AlreadyExistsError("the mailing exists with another definition");
  }
  const auto ordinal = static_cast<int>(add.ordinal());
  if (ordinal < row.template_bodies_size()) {
    const rows::BodyRefRow& stored = row.template_bodies(ordinal);
    if (stored.bytes() == body.bytes && stored.crc32c() == body.crc32c) return absl::OkStatus();
    return absl::AlreadyExistsError("the mailing exists with another template");
  }
  HOLDFAST_RETURN_IF_ERROR(CheckDraft());
  if (ordinal > row.template_bodies_size()) {
    return absl::FailedPreconditionError("an earlier chunk of the template is missing");
  }
  if (entry_ == nullptr) entry_ = &step_.mailings_.Create(add.definition(), now_us_);
  *row.mutable_definition() = add.definition();
  *row.add_template_bodies() = ToRow(body);
  step_.adopted_[0] = true;
  tables_.Put(MailingKey(KeyFamily::kMailing, id_), EncodeRow(row));
  return absl::OkStatus();
}

absl::Status MailingStep::AddBatch(const command::AddBatch& add) {
  const auto& sizes = add.part_recipients();
  const auto is_invalid = [](uint32_t size) { return size == 0 || size > kExpandedPerCommandMax; };
  if (add.number() >= kBatchesMax || add.digest().size() > kBatchDigestBytesMax || sizes.empty() ||
      static_cast<size_t>(sizes.size()) != step_.bodies_.size() ||
      std::any_of(sizes.begin(), sizes.end(), is_invalid)) {
    return absl::InvalidArgumentError("invalid batch");
  }
  const std::string key = BatchKey(id_, add.number());
  if (tables_.Get(key)) return absl::AlreadyExistsError("the batch exists");
  HOLDFAST_RETURN_IF_ERROR(CheckDraft());
  const rows::MailingRow row = LoadRow();
  if (static_cast<uint32_t>(row.template_bodies_size()) != row.definition().template_chunks()) {
    return absl::NotFoundError("the template is incomplete");
  }
  rows::BatchRow batch;
  batch.set_digest(add.digest());
  for (int i = 0; i < sizes.size(); ++i) {
    rows::BatchRow::Part& part = *batch.add_parts();
    *part.mutable_body() = ToRow(step_.bodies_[static_cast<size_t>(i)]);
    part.set_recipients(sizes[i]);
    batch.set_recipients(batch.recipients() + sizes[i]);
    step_.adopted_[static_cast<size_t>(i)] = true;
  }
  tables_.Put(key, EncodeRow(batch));
  rows::MailingStatsRow& stats = entry_->stats;
  stats.mutable_counts()->set_accepted(stats.counts().accepted() + batch.recipients());
  stats.mutable_counts()->set_waiting(stats.counts().waiting() + batch.recipients());
  stats.set_unexpanded(stats.unexpanded() + batch.recipients());
  stats.set_batches(stats.batches() + 1);
  stats.set_invalid_rows(stats.invalid_rows() + add.invalid_rows());
  stats.set_duplicate_rows(stats.duplicate_rows() + add.duplicate_rows());
  stats.set_active_us(std::max(stats.active_us(), now_us_));
  return absl::OkStatus();
}

absl::Status MailingStep::Change(const command::ChangeMailing& change) {
  if (change.verb() != command::ChangeMailing::FINISH && !change.notices().empty()) {
    return absl::InvalidArgumentError("only the end of a mailing has a summary");
  }
  HOLDFAST_RETURN_IF_ERROR(step_.CheckNotices(change.notices()));
  HOLDFAST_RETURN_IF_ERROR(FindOrCreateCampaign(change.campaign()));
  HOLDFAST_ASSIGN_OR_RETURN(State state,
                            ChangedState(entry_->state, IsCampaign(id_), change, now_us_));
  if (state.version() == entry_->state.version()) return absl::OkStatus();
  entry_->state = std::move(state);
  entry_->stats.set_active_us(std::max(entry_->stats.active_us(), now_us_));
  // Only one command finishes a mailing, so there is one summary.
  for (const command::Notice& notice : change.notices()) step_.AcceptMessage(notice.enqueue(), {});
  return absl::OkStatus();
}

absl::Status MailingStep::Copy(const command::CopyMailingState& copy) {
  const State& state = copy.state();
  if ((state.version() > 0 && state.phase() == State::DRAFT) || state.finished_us() < 0 ||
      state.finished_us() > kMailingTimeMax || state.pauses_size() > kMailingPausesMax) {
    return absl::InvalidArgumentError("invalid state of a mailing");
  }
  HOLDFAST_RETURN_IF_ERROR(FindOrCreateCampaign(copy.campaign()));
  if (state.version() > entry_->state.version()) entry_->state = state;
  return absl::OkStatus();
}

absl::StatusOr<std::vector<command::Enqueue>> MailingStep::MessagesOf(
    const command::ExpandBatch& expand) {
  if (expand.queue_ids_size() != expand.recipients_size() || expand.envelope().stream().empty() ||
      !expand.envelope().recipients().empty() || expand.envelope().has_redelivery()) {
    return absl::InvalidArgumentError("invalid expansion");
  }
  std::vector<command::Enqueue> messages;
  messages.reserve(static_cast<size_t>(expand.recipients_size()));
  for (int i = 0; i < expand.recipients_size(); ++i) {
    const std::optional<QueueId> id = QueueId::Parse(expand.queue_ids(i));
    if (!id || (i > 0 && expand.queue_ids(i) <= expand.queue_ids(i - 1))) {
      return absl::InvalidArgumentError("the queue ids are invalid or do not ascend");
    }
    HOLDFAST_RETURN_IF_ERROR(step_.CheckUnknown(*id));
    HOLDFAST_RETURN_IF_ERROR(step_.ChunksFor(*id, 0).status());
    messages.push_back(ExpandedMessage(mailing_, i));
    HOLDFAST_RETURN_IF_ERROR(step_.CheckEnvelope(messages.back().envelope()));
  }
  return messages;
}

uint32_t MailingStep::TakeParts(NumberedBatch& batch, int count) {
  uint32_t recipients = 0;
  for (int i = 0; i < count; ++i) {
    step_.result_.ended_bodies.push_back(FromRow(batch.row.parts(i).body()));
    recipients += batch.row.parts(i).recipients();
  }
  batch.row.mutable_parts()->DeleteSubrange(0, count);
  tables_.Put(BatchKey(id_, batch.number), EncodeRow(batch.row));
  entry_->stats.set_unexpanded(entry_->stats.unexpanded() - recipients);
  if (batch.row.parts().empty()) entry_->stats.set_next_batch(batch.number + 1);
  return recipients;
}

absl::Status MailingStep::Expand(const command::ExpandBatch& expand) {
  const bool only_records = IsCancelled() && step_.StateVersion() >= kCampaignPartsStateVersion;
  if (!only_records && !MayExpand(entry_->state, absl::FromUnixMicros(now_us_))) {
    return absl::FailedPreconditionError("the mailing is not running");
  }
  std::vector<NumberedBatch> next = NextBatches(1);
  if (next.empty() || next[0].number != expand.batch() || next[0].row.offset() != expand.offset() ||
      next[0].number >= entry_->state.batches()) {
    return absl::AlreadyExistsError("the expansion of the mailing is at another offset");
  }
  NumberedBatch& batch = next[0];
  const auto count = static_cast<uint32_t>(expand.recipients_size());
  if (batch.row.parts().empty() || batch.row.parts(0).recipients() != count) {
    return absl::InvalidArgumentError("the expansion does not match the batch");
  }
  HOLDFAST_ASSIGN_OR_RETURN(const std::vector<command::Enqueue> messages, MessagesOf(expand));
  const rows::MailingRow row = LoadRow();
  std::vector<BodyRef> content;
  for (const rows::BodyRefRow& body : row.template_bodies()) content.push_back(FromRow(body));
  step_.result_.events.reserve(step_.result_.events.size() + 2 * messages.size());
  if (only_records) {
    step_.mailings_.OnCancelled(*entry_, expand, now_us_);
  } else {
    for (const command::Enqueue& message : messages) step_.AcceptMessage(message, content);
  }
  batch.row.set_offset(batch.row.offset() + count);
  TakeParts(batch, 1);
  return absl::OkStatus();
}

uint32_t MailingStep::EndMessage(const QueueId& id, rows::RecipientRow::End end,
                                 const rows::AuditRow& cause) {
  std::optional<rows::MessageRow> message = step_.LoadMessage(id);
  if (!message || message->envelope().mailing() != id_.text()) return 0;
  uint32_t recipients = 0;
  for (const ApplyStep::OpenUnit& unit : step_.LoadOpenUnits(id)) {
    // It may be delivered at this moment. Its outcome decides, or a later sweep.
    if (unit.row.has_intent()) return 0;
    recipients += unit.row.recipients_open();
  }
  step_.EndAllUnits(id, *message, end, cause, now_us_);
  return recipients;
}

absl::Status MailingStep::Sweep(const command::SweepMailing& sweep) {
  const State& state = entry_->state;
  const bool cancelled = IsCancelled();
  if (sweep.queue_ids_size() > kSweptPerCommandMax) {
    return absl::InvalidArgumentError("too many messages");
  }
  if (state.phase() == State::DRAFT ||
      (!sweep.queue_ids().empty() && !cancelled && !IsPastDeadline())) {
    return absl::FailedPreconditionError("the mailing is neither cancelled nor past its deadline");
  }
  for (NumberedBatch& batch : NextBatches(kBatchesPerSweepMax)) {
    if (!cancelled && batch.number < state.batches()) break;
    const uint32_t recipients = TakeParts(batch, batch.row.parts_size());
    CountEnded(RecipientEnd::kRemoved, recipients, entry_->stats.mutable_counts());
    AddProgress(now_us_ / 1'000'000, 0, recipients, &entry_->stats);
  }
  rows::AuditRow cause;
  if (cancelled) cause.set_actor(state.actor());
  cause.set_reason(cancelled ? kCancelledMailingText : "The mailing's deadline has passed");
  const auto end = cancelled ? rows::RecipientRow::REMOVED : rows::RecipientRow::EXPIRED;
  uint32_t ended = 0;
  for (const std::string& text : sweep.queue_ids()) {
    if (ended >= kRecipientsPerSweepEnough) break;
    if (const std::optional<QueueId> id = QueueId::Parse(text))
      ended += EndMessage(*id, end, cause);
  }
  return absl::OkStatus();
}

absl::Status MailingStep::Purge(const command::PurgeMailing& purge) {
  const int64_t before_us = now_us_ - absl::ToInt64Microseconds(kMailingKeptFor);
  KeyRange failures = PrefixRange(FailuresPrefix(id_));
  if (purge.failures_only()) {
    failures.to = FailureKey(id_, before_us, QueueId(), 0);
    PurgeSomeRows(tables_, failures);
    return absl::OkStatus();
  }
  const int64_t last_us = IsCampaign(id_) ? entry_->stats.active_us() : entry_->state.finished_us();
  if (entry_->stats.counts().waiting() > 0 || last_us == 0 || last_us > before_us) {
    return absl::FailedPreconditionError("the mailing's retention period has not ended");
  }
  if (PurgeSomeRows(tables_, failures) &&
      PurgeSomeRows(tables_, PrefixRange(MailingKey(KeyFamily::kMailingBatch, id_)))) {
    step_.mailings_.Erase(id_);
  }
  return absl::OkStatus();
}

}  // namespace holdfast::queue
