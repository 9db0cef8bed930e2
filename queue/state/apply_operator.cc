// What operators and delay do to messages: Hold, Release, Remove, Retry, Reroute, Bounce, Warn.
#include <algorithm>
#include <functional>
#include <map>
#include <set>

#include "base/text.h"
#include "queue/state/apply_step.h"
#include "queue/state/keys.h"
#include "queue/state/rows.h"

namespace holdfast::queue {
namespace {

// The outcome rule that keeps mail from a route's fallback. A reroute overrides it.
constexpr std::string_view kFirstHopOnlyRule = "in_doubt_at_first_hop";
constexpr uint32_t kRerouteReleasesStateVersion = 6;
constexpr const char* kRecipientsEnded = "those recipients have ended";

}  // namespace

absl::Status ApplyStep::ForEach(const google::protobuf::RepeatedPtrField<std::string>& queue_ids,
                                absl::Status (ApplyStep::*verb)(const QueueId&, MessageRow&)) {
  if (queue_ids.size() > 1 && !NamedRecipients().empty()) {
    return absl::InvalidArgumentError("recipients can be named for one message only");
  }
  std::vector<absl::Status> items;
  for (const std::string& text : queue_ids) items.push_back(ForOne(text, verb));
  return TakeItems(std::move(items));
}

absl::Status ApplyStep::ForOne(const std::string& queue_id,
                               absl::Status (ApplyStep::*verb)(const QueueId&, MessageRow&)) {
  const std::optional<QueueId> id = QueueId::Parse(queue_id);
  if (!id) return absl::InvalidArgumentError("not a queue id");
  std::optional<MessageRow> message = LoadMessage(*id);
  return message ? (this->*verb)(*id, *message) : absl::NotFoundError("no such message");
}

absl::Status ApplyStep::HoldOne(const QueueId& id, MessageRow& message) {
  const command::Hold& hold = command_.hold();
  HOLDFAST_ASSIGN_OR_RETURN(const std::vector<OpenUnit> units,
                            TakeNamedUnits(id, message, Wanted::kNotHeld, hold.stamped_us()));
  if (units.empty()) return absl::AlreadyExistsError("already held");
  const std::string reason = BoundedText(hold.reason(), kAuditTextBytesMax);
  const std::string actor = BoundedText(hold.actor(), kAuditTextBytesMax);
  // A message has one hold, which further recipients join.
  if (!message.held()) {
    message.set_held(true);
    message.set_held_reason(reason);
    message.set_held_by(actor);
    message.set_held_us(hold.stamped_us());
    SaveMessage(id, message);
    ledger_.totals().set_held_messages(ledger_.totals().held_messages() + 1);
  }
  for (const OpenUnit& unit : units) {
    UnitRow after = unit.row;
    after.set_held(true);
    ledger_.ChangeUnit(unit.key, &unit.row, &after, hold.stamped_us());
  }
  rows::AuditRow audit = AuditOf("hold", id, message);
  audit.set_actor(actor);
  audit.set_reason(reason);
  audit.set_stamped_us(hold.stamped_us());
  RecordAudit(std::move(audit));
  result_.events.push_back(MessageHeld{FactsOf(id, message), reason, actor});
  return absl::OkStatus();
}

absl::Status ApplyStep::ReleaseOne(const QueueId& id, MessageRow& message) {
  const command::Release& release = command_.release();
  HOLDFAST_ASSIGN_OR_RETURN(const std::vector<OpenUnit> units,
                            TakeNamedUnits(id, message, Wanted::kHeld, release.stamped_us()));
  if (units.empty()) return absl::FailedPreconditionError("not held");
  for (const OpenUnit& unit : units) {
    UnitRow after = unit.row;
    after.set_held(false);
    after.set_due_us(release.stamped_us());
    ledger_.ChangeUnit(unit.key, &unit.row, &after, release.stamped_us());
    result_.events.push_back(AttemptsAsked{unit.key, after.destination()});
  }
  EndUnusedHold(id, message);
  rows::AuditRow audit = AuditOf("release", id, message);
  audit.set_actor(BoundedText(release.actor(), kAuditTextBytesMax));
  audit.set_reason(BoundedText(release.reason(), kAuditTextBytesMax));
  audit.set_stamped_us(release.stamped_us());
  RecordAudit(std::move(audit));
  result_.events.push_back(MessageReleased{FactsOf(id, message), release.actor()});
  return absl::OkStatus();
}

// A retry of the whole queue names neighbouring messages in ascending order, so one scan replaces
// two reads for each. Messages that the scan does not show completely are read as usual.
absl::Status ApplyStep::Retry(const command::Retry& retry) {
  const auto& ids = retry.queue_ids();
  const bool ascend = ids.size() > 2 && std::adjacent_find(ids.begin(), ids.end(),
                                                           std::greater_equal<>()) == ids.end();
  const std::optional<QueueId> first = ascend ? QueueId::Parse(*ids.begin()) : std::nullopt;
  const std::optional<QueueId> last = ascend ? QueueId::Parse(*ids.rbegin()) : std::nullopt;
  if (!first || !last || !retry.recipients().empty()) return ForEach(ids, &ApplyStep::RetryOne);
  const std::vector<OpenUnit> scanned =
      ScanOpenUnits(*first, *last, 2 * static_cast<size_t>(ids.size()));
  std::vector<absl::Status> items;
  auto next = scanned.begin();
  for (const std::string& id : ids) {
    while (next != scanned.end() && next->key.queue_id.text() < id) ++next;
    const auto begin = next;
    while (next != scanned.end() && next->key.queue_id.text() == id) ++next;
    const bool is_shown =
        begin != next && next != scanned.end() &&
        std::none_of(begin, next, [](const OpenUnit& unit) { return unit.row.held(); });
    items.push_back(is_shown ? RetryUnits({begin, next}) : ForOne(id, &ApplyStep::RetryOne));
  }
  return TakeItems(std::move(items));
}

absl::Status ApplyStep::RetryOne(const QueueId& id, MessageRow& message) {
  HOLDFAST_ASSIGN_OR_RETURN(
      const std::vector<OpenUnit> units,
      TakeNamedUnits(id, message, Wanted::kNotHeld, command_.retry().stamped_us()));
  return units.empty() ? absl::FailedPreconditionError("held") : RetryUnits(units);
}

absl::Status ApplyStep::RetryUnits(std::span<const OpenUnit> units) {
  const int64_t now_us = command_.retry().stamped_us();
  bool any = false;
  for (const OpenUnit& unit : units) {
    // Also when it is due already: its destination may rest. Also under its final dot: if that
    // fails for now, the next attempt is wanted at once.
    result_.events.push_back(
        AttemptsAsked{unit.key, unit.row.destination(), command_.retry().actor() != kQueueActor});
    if (unit.row.has_intent()) continue;
    any = true;
    if (unit.row.due_us() <= now_us) continue;
    UnitRow after = unit.row;
    after.set_due_us(now_us);
    ledger_.ChangeUnit(unit.key, &unit.row, &after, now_us);
  }
  return any ? absl::OkStatus()
             : absl::FailedPreconditionError(
                   "an attempt is under way; if it fails, the next follows at once");
}

absl::Status ApplyStep::RerouteOne(const QueueId& id, MessageRow& message) {
  const command::Reroute& reroute = command_.reroute();
  if (!IsDestination(reroute.destination())) {
    return absl::InvalidArgumentError("not a destination");
  }
  HOLDFAST_ASSIGN_OR_RETURN(
      const std::vector<OpenUnit> units,
      TakeNamedUnits(id, message, Wanted::kWithoutIntent, reroute.stamped_us()));
  if (units.empty()) return absl::NotFoundError(kRecipientsEnded);
  for (const OpenUnit& unit : units) {
    UnitRow after = unit.row;
    after.set_destination(reroute.destination());
    after.set_due_us(reroute.stamped_us());
    for (rows::RecipientRow& recipient : *after.mutable_recipients()) {
      if (recipient.rule() == kFirstHopOnlyRule && StateVersion() >= kRerouteReleasesStateVersion)
        recipient.clear_rule();
    }
    ledger_.ChangeUnit(unit.key, &unit.row, &after, reroute.stamped_us());
    result_.events.push_back(AttemptsAsked{unit.key, after.destination()});
  }
  rows::AuditRow audit = AuditOf("reroute", id, message);
  audit.set_actor(BoundedText(reroute.actor(), kAuditTextBytesMax));
  audit.set_reason(BoundedText(format("to {}: {}", reroute.destination(), reroute.reason()),
                               kAuditTextBytesMax));
  audit.set_stamped_us(reroute.stamped_us());
  RecordAudit(std::move(audit));
  return absl::OkStatus();
}

void ApplyStep::EndAllUnits(const QueueId& id, MessageRow& message, rows::RecipientRow::End end,
                            const rows::AuditRow& audit, int64_t now_us) {
  EndUnits(id, message, LoadOpenUnits(id, message), end, audit, now_us);
}

bool ApplyStep::EndUnits(const QueueId& id, MessageRow& message, std::span<const OpenUnit> units,
                         rows::RecipientRow::End end, const rows::AuditRow& audit, int64_t now_us) {
  const command::Bounce& bounce = command_.bounce();  // Empty for another command.
  std::set<uint32_t> withheld;
  for (int i = 0; i < std::min(bounce.recipients_size(), bounce.dsn_withheld_size()); ++i) {
    if (bounce.dsn_withheld(i)) withheld.insert(bounce.recipients(i));
  }
  std::map<uint32_t, uint32_t> keep_seconds;
  for (int i = 0; i < std::min(bounce.recipients_size(), bounce.keep_seconds_size()); ++i) {
    keep_seconds.emplace(bounce.recipients(i), bounce.keep_seconds(i));
  }
  const uint32_t keep_all_seconds =
      std::max(command_.remove().keep_seconds(), command_.mailing().sweep().keep_seconds());
  command::FailureCause cause;
  cause.set_name("operator");
  const bool is_last = message.unit_count() == 1 || LoadOpenUnits(id).size() == units.size();
  for (const OpenUnit& unit : units) {
    UnitRow ended = unit.row;
    for (rows::RecipientRow& recipient : *ended.mutable_recipients()) {
      if (recipient.end() != rows::RecipientRow::OPEN) continue;
      recipient.set_end(end);
      recipient.set_code(0);
      recipient.set_enhanced(end == rows::RecipientRow::BOUNCED ? "5.7.0" : "");
      recipient.set_text(audit.reason());
      RecipientFinal event = FinalOf(id, message, unit.row, recipient, now_us);
      event.reply.remote.clear();
      event.reply.tls.clear();
      event.actor = audit.actor();
      event.dsn_withheld = withheld.contains(recipient.recipient());
      const bool in_doubt = unit.row.has_intent() && StateVersion() >= kDeadLetterStateVersion;
      mailings_.OnRecipient(message, recipient.recipient(), event, /*said=*/nullptr, in_doubt);
      result_.events.push_back(std::move(event));
      KeepCopy(id, message,
               {recipient, now_us, std::max(keep_all_seconds, keep_seconds[recipient.recipient()]),
                cause, audit.actor(), withheld.contains(recipient.recipient()),
                !bounce.notices().empty(), in_doubt, unit.row.held()});
    }
    ledger_.ChangeUnit(unit.key, &unit.row, nullptr, now_us);
    ended.clear_recipients_open();
    ended.clear_intent();
    if (!is_last) tables_.PutNew(EndedUnitKey(unit.key), EncodeRow(ended));
  }
  if (is_last) {
    EndMessage(id, message, now_us);
  } else {
    EndUnusedHold(id, message);
  }
  return is_last;
}

namespace {

// What the audit trail says of recipients that an operator ended.
void AddRecipients(const rows::MessageRow& message, const rows::UnitRow& unit,
                   rows::AuditRow* audit) {
  for (const rows::RecipientRow& recipient : unit.recipients()) {
    if (recipient.end() != rows::RecipientRow::OPEN) continue;
    audit->set_recipient_count(audit->recipient_count() + 1);
    const std::string& address = message.envelope().recipients(recipient.recipient()).address();
    if (audit->recipients().size() + address.size() + 1 > kAuditTextBytesMax) continue;
    if (!audit->recipients().empty()) audit->mutable_recipients()->push_back(' ');
    audit->mutable_recipients()->append(address);
  }
  if (unit.has_intent()) audit->set_in_doubt(true);
}

}  // namespace

absl::Status ApplyStep::RemoveOne(const QueueId& id, MessageRow& message) {
  const command::Remove& remove = command_.remove();
  if (remove.quarantine_expired() && !IsQuarantined(message)) {
    return absl::FailedPreconditionError("not quarantined");
  }
  const Wanted wanted = remove.quarantine_expired() ? Wanted::kHeld : Wanted::kAll;
  HOLDFAST_ASSIGN_OR_RETURN(const std::vector<OpenUnit> units,
                            TakeNamedUnits(id, message, wanted, remove.stamped_us()));
  if (units.empty()) return absl::NotFoundError(kRecipientsEnded);
  if (remove.purge()) PurgeDeadLetters(id, message);
  rows::AuditRow audit = AuditOf("remove", id, message);
  audit.set_actor(BoundedText(remove.actor(), kAuditTextBytesMax));
  audit.set_reason(BoundedText(remove.reason(), kAuditTextBytesMax));
  audit.set_stamped_us(remove.stamped_us());
  for (const OpenUnit& unit : units) AddRecipients(message, unit.row, &audit);
  if (!EndUnits(id, message, units, rows::RecipientRow::REMOVED, audit, remove.stamped_us())) {
    audit.set_verb("remove recipients");
  }
  RecordAudit(std::move(audit));
  return absl::OkStatus();
}

absl::Status ApplyStep::Bounce(const command::Bounce& bounce) {
  std::optional<QueueId> id = QueueId::Parse(bounce.queue_id());
  if (!id) return absl::InvalidArgumentError("not a queue id");
  std::optional<MessageRow> message = LoadMessage(*id);
  if (!message) return absl::NotFoundError("no such message");
  rows::AuditRow audit = AuditOf("bounce", *id, *message);
  audit.set_actor(BoundedText(bounce.actor(), kAuditTextBytesMax));
  audit.set_reason(BoundedText(bounce.reason(), kAuditTextBytesMax));
  audit.set_stamped_us(bounce.stamped_us());
  const std::set<uint32_t> named(bounce.recipients().begin(), bounce.recipients().end());
  std::set<uint32_t> open;
  for (const OpenUnit& unit : LoadOpenUnits(*id, *message)) {
    for (const rows::RecipientRow& recipient : unit.row.recipients()) {
      if (recipient.end() != rows::RecipientRow::OPEN) continue;
      if (bounce.partial() && !named.contains(recipient.recipient())) continue;
      // It may be delivered at this moment; a bounce would then be a lie.
      if (unit.row.has_intent()) return absl::FailedPreconditionError("an attempt is under way");
      open.insert(recipient.recipient());
    }
  }
  if (open.empty() || open != named) {
    return absl::FailedPreconditionError(
        "the open recipients have changed; check the message and try again");
  }
  HOLDFAST_RETURN_IF_ERROR(CheckNotices(bounce.notices()));
  HOLDFAST_ASSIGN_OR_RETURN(const std::vector<OpenUnit> units,
                            TakeNamedUnits(*id, *message, Wanted::kAll, bounce.stamped_us()));
  for (const OpenUnit& unit : units) AddRecipients(*message, unit.row, &audit);
  if (!EndUnits(*id, *message, units, rows::RecipientRow::BOUNCED, audit, bounce.stamped_us())) {
    audit.set_verb("bounce recipients");
  }
  RecordAudit(std::move(audit));
  QueueDsns(bounce.notices(), *id);
  return absl::OkStatus();
}

absl::Status ApplyStep::Warn(const command::Warn& warn) {
  std::optional<QueueId> id = QueueId::Parse(warn.queue_id());
  if (!id) return absl::InvalidArgumentError("not a queue id");
  std::optional<MessageRow> message = LoadMessage(*id);
  if (!message) return absl::NotFoundError("no such message");
  if (message->warned_us() != 0) return absl::AlreadyExistsError("already warned");
  HOLDFAST_RETURN_IF_ERROR(CheckNotices(warn.notices()));
  message->set_warned_us(std::max<int64_t>(warn.stamped_us(), 1));  // 0: not warned.
  SaveMessage(*id, *message);
  QueueDsns(warn.notices(), *id);
  return absl::OkStatus();
}

}  // namespace holdfast::queue
