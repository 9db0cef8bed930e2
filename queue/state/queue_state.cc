#include "queue/state/queue_state.h"

#include "base/check.h"
#include "base/utf8.h"
#include "proto/command.pb.h"
#include "queue/state/apply_step.h"
#include "queue/state/feedback.h"
#include "queue/state/idempotency_rows.h"
#include "queue/state/keys.h"
#include "queue/state/message_cache.h"
#include "queue/state/pending_suppressions.h"
#include "queue/state/rows.h"

namespace holdfast::queue {
namespace {

// How many remembered ids one command may forget: more than it can add, so that the ring shrinks
// when it must, and few enough that no command pays for a crowd.
constexpr int kForgetPerCommand = 4;

// With one recipient for each message. Events are large, and dear to move when their vector grows.
size_t EventsExpected(const command::Command& command) {
  if (command.has_intents()) return 2 * static_cast<size_t>(command.intents().intents_size());
  if (command.has_outcomes()) return 3 * static_cast<size_t>(command.outcomes().attempts_size());
  return command.has_enqueue() ? 2 : 0;
}

}  // namespace

ApplyResult QueueState::Apply(uint64_t index, uint64_t /*term*/, const command::Command& command,
                              std::span<const BodyRef> entry_bodies, Tables& tables,
                              std::vector<Event> earlier, MessageRowCache* cache) const {
  return ApplyStep(index, command, entry_bodies, tables, mutation_, cache).Run(std::move(earlier));
}

ApplyStep::ApplyStep(uint64_t index, const command::Command& command,
                     std::span<const BodyRef> bodies, Tables& tables, QueueMutation mutation,
                     MessageRowCache* cache)
    : index_(index),
      command_(command),
      bodies_(bodies),
      tables_(tables),
      mutation_(mutation),
      cache_(cache),
      ledger_(tables, result_.events),
      kept_(tables, result_.ended_bodies),
      adopted_(bodies.size(), false) {}

using Kind = command::Command::KindCase;

ApplyResult ApplyStep::Run(std::vector<Event> earlier) {
  const size_t first_event = earlier.size();
  result_.events = std::move(earlier);
  const size_t expected = result_.events.size() + EventsExpected(command_);
  if (expected > result_.events.capacity())
    result_.events.reserve(expected + result_.events.size());
  result_.verdict = CheckIdempotencyKey(command_, tables_);
  if (result_.verdict.ok()) result_.verdict = Dispatch();
  if (result_.verdict.ok()) StoreIdempotencyKey(command_, tables_);
  ledger_.Flush(first_event);
  kept_.Flush();
  mailings_.Flush();
  for (size_t i = 0; i < bodies_.size(); ++i) {
    if (!adopted_[i]) result_.ended_bodies.push_back(bodies_[i]);
  }
  return std::move(result_);
}

absl::Status ApplyStep::Dispatch() {
  switch (command_.kind_case()) {
    case Kind::kEnqueue:
      return Enqueue(command_.enqueue());
    case Kind::kChunk:
      return Chunk(command_.chunk());
    case Kind::kAbandon:
      return Abandon(command_.abandon());
    case Kind::kIntents:
      return Intents(command_.intents());
    case Kind::kOutcomes:
      return Outcomes(command_.outcomes());
    case Kind::kWarn:
      return Warn(command_.warn());
    case Kind::kHold:
      return ForEach(command_.hold().queue_ids(), &ApplyStep::HoldOne);
    case Kind::kRelease:
      return ForEach(command_.release().queue_ids(), &ApplyStep::ReleaseOne);
    case Kind::kRemove:
      return ForEach(command_.remove().queue_ids(), &ApplyStep::RemoveOne);
    case Kind::kRetry:
      return Retry(command_.retry());
    case Kind::kReroute:
      return ForEach(command_.reroute().queue_ids(), &ApplyStep::RerouteOne);
    case Kind::kBounce:
      return Bounce(command_.bounce());
    case Kind::kConfirm:
      return Confirm(command_.confirm());
    case Kind::kRaiseStateVersion:
      return RaiseVersion(command_.raise_state_version());
    case Kind::kFeedback:
      return RecordFeedback(command_.feedback());
    case Kind::kWebhookCursor:
      return SetWebhookCursor(command_.webhook_cursor());
    case Kind::kAcknowledgeSuppressions:
      return AcknowledgeSuppressions(command_.acknowledge_suppressions(), tables_);
    case Kind::kExpireIdempotencyKeys:
      return ExpireIdempotencyKeys(command_.expire_idempotency_keys(), tables_);
    case Kind::kMailing:
      return Mailing(command_.mailing());
    case Kind::kKeptCopies:
      return KeptCopies(command_.kept_copies());
    default:
      return absl::InvalidArgumentError("not a command of a queue group");
  }
}

uint32_t ApplyStep::StateVersion() const {
  if (!state_version_) {
    const absl::StatusOr<uint32_t> version = ReadStateVersion(tables_);
    HOLDFAST_CHECK(version.ok()) << version.status();
    state_version_ = *version;
  }
  return *state_version_;
}

absl::Status ApplyStep::RaiseVersion(const command::RaiseStateVersion& raise) {
  if (raise.version() <= StateVersion())
    return absl::AlreadyExistsError("the group is there already");
  auto row =
      Load<rows::StateVersionRow>(tables_, StateVersionKey()).value_or(rows::StateVersionRow());
  if (row.version() < kDeadLetterStateVersion && raise.version() >= kDeadLetterStateVersion) {
    row.set_dead_letters_since_us(raise.stamped_us());
  }
  row.set_version(raise.version());
  tables_.Put(StateVersionKey(), EncodeRow(row));
  return absl::OkStatus();
}

absl::Status ApplyStep::TakeItems(std::vector<absl::Status> items) {
  result_.items = std::move(items);
  if (result_.items.empty()) return absl::InvalidArgumentError("the command names nothing");
  for (const absl::Status& item : result_.items) {
    if (item.ok()) return absl::OkStatus();
  }
  return result_.items.front();
}

std::optional<rows::MessageRow> ApplyStep::LoadMessage(const QueueId& id) const {
  return Load<MessageRow>(tables_, MessageKey(id));
}

std::shared_ptr<CachedMessage> ApplyStep::SharedMessage(const QueueId& id) {
  std::shared_ptr<CachedMessage> shared = cache_ == nullptr ? nullptr : cache_->Find(id);
  if (shared != nullptr) return shared;
  std::optional<MessageRow> message = LoadMessage(id);
  if (!message) return nullptr;
  shared = std::make_shared<CachedMessage>(CachedMessage{*std::move(message)});
  if (cache_ != nullptr) cache_->Keep(id, shared->row, shared);
  return shared;
}

std::optional<rows::UnitRow> ApplyStep::LoadOpenUnit(const UnitKey& key) const {
  return Load<UnitRow>(tables_, OpenUnitKey(key));
}

std::vector<ApplyStep::OpenUnit> ApplyStep::LoadOpenUnits(const QueueId& id) const {
  return ScanOpenUnits(id, id, kRecipientsPerMessageMax);
}

std::vector<ApplyStep::OpenUnit> ApplyStep::ScanOpenUnits(const QueueId& first, const QueueId& last,
                                                          size_t units_max) const {
  std::vector<OpenUnit> units;
  tables_.Scan(OpenUnitsOf(first).from, OpenUnitsOf(last).to, units_max,
               [&units](std::string_view key, std::string_view value) {
                 std::optional<UnitKey> unit_key = DecodeUnitKey(key);
                 HOLDFAST_CHECK(unit_key.has_value()) << "unreadable key of a unit";
                 OpenUnit& unit = units.emplace_back(OpenUnit{*unit_key, {}});
                 absl::Status decoded = DecodeRow(value, &unit.row);
                 HOLDFAST_CHECK(decoded.ok()) << decoded;
                 return true;
               });
  return units;
}

std::vector<ApplyStep::OpenUnit> ApplyStep::LoadOpenUnits(const QueueId& id,
                                                          const MessageRow& message) const {
  if (message.unit_count() != 1) return LoadOpenUnits(id);
  std::vector<OpenUnit> units;
  const UnitKey key{id, 0};
  if (std::optional<UnitRow> row = LoadOpenUnit(key)) units.push_back({key, *std::move(row)});
  return units;
}

bool ApplyStep::HasOpenUnits(const QueueId& id, CachedMessage& message) const {
  std::optional<UnitKey> first;
  tables_.Scan(OpenUnitKey({id, message.first_open_unit}), OpenUnitsOf(id).to, 1,
               [&first](std::string_view key, std::string_view) {
                 first = DecodeUnitKey(key);
                 HOLDFAST_CHECK(first.has_value()) << "unreadable key of a unit";
                 return false;
               });
  if (first) message.first_open_unit = first->unit;
  return first.has_value();
}

void ApplyStep::SaveMessage(const QueueId& id, const MessageRow& message) {
  if (cache_ != nullptr) cache_->Forget(id);
  tables_.Put(MessageKey(id), EncodeRow(message));
}

void ApplyStep::EndMessage(const QueueId& id, const MessageRow& message, int64_t now_us) {
  if (cache_ != nullptr) cache_->Forget(id);
  tables_.Delete(MessageKey(id));
  if (message.unit_count() > 1) {
    std::vector<std::string> keys;
    const KeyRange range = EndedUnitsOf(id);
    tables_.Scan(range.from, range.to, message.unit_count(),
                 [&keys](std::string_view key, std::string_view) {
                   keys.emplace_back(key);
                   return true;
                 });
    for (const std::string& key : keys) tables_.Delete(key);
  }
  uint64_t content_bytes = 0;
  for (const rows::BodyRefRow& body : message.bodies()) {
    if (HasTemplate(message)) break;
    if (!message.shares_content()) result_.ended_bodies.push_back(FromRow(body));
    content_bytes += FromRow(body).content_bytes();
  }
  if (message.shares_content()) kept_.Release(message.bodies(0));
  rows::TotalsRow& totals = ledger_.totals();
  totals.set_messages(totals.messages() - 1);
  totals.set_content_bytes(totals.content_bytes() - content_bytes);
  if (message.held()) totals.set_held_messages(totals.held_messages() - 1);
  mailings_.OnMessageEnded(id, message);
  Remember(id, rows::RememberedRow::ENDED, now_us);
  result_.events.push_back(MessageEnded{id});
}

void ApplyStep::Remember(const QueueId& id, rows::RememberedRow::Why why, int64_t now_us) {
  rows::RememberedRow row;
  row.set_why(why);
  row.set_stamped_us(now_us);
  tables_.PutNew(RememberedKey(id), EncodeRow(row));
  rows::RememberedRingRow ring;
  ring.set_queue_id(id.ToString());
  ring.set_stamped_us(now_us);
  rows::TotalsRow& totals = ledger_.totals();
  tables_.PutNew(RememberedRingKey(totals.remembered_next()), EncodeRow(ring));
  totals.set_remembered_next(totals.remembered_next() + 1);
  ForgetOld(now_us);
}

void ApplyStep::ForgetOld(int64_t now_us) {
  rows::TotalsRow& totals = ledger_.totals();
  for (int i = 0; i < kForgetPerCommand; ++i) {
    const uint64_t first = totals.remembered_first();
    const uint64_t count = totals.remembered_next() - first;
    if (count <= 1) return;
    const std::string key = RememberedRingKey(first);
    std::optional<rows::RememberedRingRow> oldest = Load<rows::RememberedRingRow>(tables_, key);
    if (!oldest) return;
    const bool old =
        absl::FromUnixMicros(oldest->stamped_us()) + kRememberedFor < absl::FromUnixMicros(now_us);
    if (!old && count <= kRememberedMax) return;
    if (std::optional<QueueId> id = QueueId::Parse(oldest->queue_id())) {
      tables_.Delete(RememberedKey(*id));
    }
    tables_.Delete(key);
    totals.set_remembered_first(first + 1);
  }
}

void ApplyStep::RecordAudit(rows::AuditRow row) {
  rows::TotalsRow& totals = ledger_.totals();
  tables_.PutNew(AuditKey(totals.audit_next()), EncodeRow(row));
  totals.set_audit_next(totals.audit_next() + 1);
  if (totals.audit_next() - totals.audit_first() > kAuditRowsMax) {
    tables_.Delete(AuditKey(totals.audit_first()));
    totals.set_audit_first(totals.audit_first() + 1);
  }
}

rows::AuditRow ApplyStep::AuditOf(std::string_view verb, const QueueId& id,
                                  const MessageRow& message) const {
  rows::AuditRow row;
  row.set_verb(std::string(verb));
  row.set_queue_id(id.ToString());
  row.set_sender(message.envelope().sender());
  return row;
}

MessageFacts ApplyStep::FactsOf(const QueueId& id, const MessageRow& message) const {
  const command::Envelope& envelope = message.envelope();
  return {id,
          envelope.sender(),
          envelope.message_id(),
          envelope.client(),
          envelope.content_bytes(),
          absl::FromUnixMicros(message.accepted_us()),
          envelope.is_notice(),
          envelope.auth_user(),
          LabelsOf(envelope)};
}

RecipientFinal ApplyStep::FinalOf(const QueueId& id, const MessageRow& message, const UnitRow& unit,
                                  const rows::RecipientRow& recipient, int64_t at_us) const {
  RecipientFinal event;
  event.message = FactsOf(id, message);
  event.address = message.envelope().recipients(recipient.recipient()).address();
  event.destination = unit.destination();
  event.end = static_cast<RecipientEnd>(recipient.end());
  event.reply.code = recipient.code();
  event.reply.enhanced = recipient.enhanced();
  event.reply.text = recipient.text();
  event.reply.remote = unit.last_remote();
  event.reply.tls = unit.last_tls();
  event.attempts = unit.attempts();
  event.at = absl::FromUnixMicros(at_us);
  return event;
}

std::string BoundedText(std::string_view text, size_t bytes_max) {
  return std::string(CutUtf8(text, bytes_max));
}

bool IsDestination(std::string_view text) {
  if (text.empty() || text.size() > kDestinationBytesMax) return false;
  for (unsigned char c : text) {
    if (c <= ' ' || c == 0x7F) return false;
  }
  return true;
}

}  // namespace holdfast::queue
