// How dead letters are made and follow their DSNs; dead_letters.h has the rules.
#include <set>
#include <utility>

#include "base/text.h"
#include "queue/state/apply_step.h"
#include "queue/state/dead_letters.h"
#include "queue/state/mailing_keys.h"
#include "queue/state/mailings.h"

namespace holdfast::queue {
namespace {

using DeadLetter = rows::DeadLetter;

// From this version on, a reply is stored without the status X.0.0 that stands for a missing one.
constexpr uint32_t kPlainReasonStateVersion = 6;

std::string LetterReasonOf(const rows::RecipientRow& row, uint32_t state_version) {
  std::string reason = row.code() == 0 ? "" : format("{} ", row.code());
  const bool is_placeholder = row.code() != 0 && row.enhanced().ends_with(".0.0") &&
                              state_version >= kPlainReasonStateVersion;
  if (!is_placeholder && !row.text().starts_with(row.enhanced())) reason += row.enhanced() + " ";
  return reason + row.text();
}

DeadLetter::Dsn DsnOfFailure(const command::Envelope& envelope, uint32_t recipient, bool withheld,
                             bool has_dsn) {
  if (envelope.is_digest()) return DeadLetter::DECLINED;
  // The cluster itself has given these three kinds NOTIFY=NEVER.
  if (envelope.is_notice()) return DeadLetter::IMPOSSIBLE;
  const command::Recipient& to = envelope.recipients(static_cast<int>(recipient));
  if (envelope.has_redelivery() || to.is_copy() || withheld) return DeadLetter::WITHHELD;
  const uint32_t notify = to.notify();
  if (notify != 0 && (notify & command::NOTIFY_FAILURE) == 0) return DeadLetter::DECLINED;
  return has_dsn && !envelope.sender().empty() ? DeadLetter::PENDING : DeadLetter::IMPOSSIBLE;
}

}  // namespace

DeadLetter ApplyStep::LetterOf(const MessageRow& message, const EndedRecipient& ended) const {
  DeadLetter letter;
  *letter.mutable_cause() = ended.cause;
  letter.set_reason(BoundedText(LetterReasonOf(ended.row, StateVersion()), kLetterReasonBytesMax));
  letter.set_ended_by(BoundedText(ended.ended_by, kLetterReasonBytesMax));
  if (command_.remove().quarantine_expired()) {
    letter.set_end(DeadLetter::QUARANTINED);
    letter.set_dsn(message.envelope().is_digest() ? DeadLetter::DECLINED : DeadLetter::WITHHELD);
    letter.mutable_cause()->set_name("quarantine");
    letter.set_reason(BoundedText(message.held_reason(), kLetterReasonBytesMax));
    return letter;
  }
  // Recovering mail in bulk must not release what a filter or an operator had stopped.
  if (ended.held) {
    letter.set_held_reason(BoundedText(message.held_reason(), kLetterReasonBytesMax));
    letter.set_held_by(message.held_by());
  }
  if (ended.row.end() == rows::RecipientRow::REMOVED) {
    letter.set_end(DeadLetter::REMOVED);
    letter.set_in_doubt(ended.in_doubt);
    return letter;
  }
  if (ended.row.end() == rows::RecipientRow::EXPIRED) letter.set_end(DeadLetter::EXPIRED);
  letter.set_dsn(
      DsnOfFailure(message.envelope(), ended.row.recipient(), ended.dsn_withheld, ended.has_dsn));
  return letter;
}

void ApplyStep::KeepDeadLetter(const QueueId& id, MessageRow& message, const EndedRecipient& ended,
                               bool needs_no_report) {
  if (HasTemplate(message)) {
    if (ended.row.end() != rows::RecipientRow::REMOVED) CountMailingFailure(message);
    return;
  }
  const command::Envelope& envelope = message.envelope();
  const auto& recipient = envelope.recipients(static_cast<int>(ended.row.recipient()));
  if (recipient.address().size() > kCopyAddressBytesMax) return;
  CopyKey key{recipient.destination(), ended.at_us, id, recipient.address()};
  rows::CopyRow copy = NewCopy(id, message, ended);
  DeadLetter& letter = *copy.mutable_letter();
  letter = LetterOf(message, ended);
  if (needs_no_report && IsUnreported(letter)) letter.set_dsn(DeadLetter::DECLINED);
  if (envelope.has_redelivery() && !ReplaceSource(envelope.redelivery(), &key, &copy)) return;
  if (IsUnreported(letter)) NoteUnreported(key, FactsOf(key.queue_id, message), ended.at_us, &copy);
  if (letter.dsn() == DeadLetter::PENDING) *awaiting_dsn_.add_letters() = ToCommand(key);
  if (ended.keep_seconds > 0) kept_.Add(key, copy);
}

bool ApplyStep::ReplaceSource(const command::Redelivery& redelivery, CopyKey* key,
                              rows::CopyRow* copy) {
  if (redelivery.waiting()) return false;
  CopyKey source = *FromCommand(redelivery.source());
  if (!redelivery.redirected()) source.address = key->address;
  key->queue_id = source.queue_id;
  std::optional<rows::CopyRow> old = Load<rows::CopyRow>(tables_, EncodeCopyKey(source));
  if (!old) return true;
  const auto set_job = [&](const std::string& address) {
    source.address = address;
    const auto before = Load<rows::CopyRow>(tables_, EncodeCopyKey(source));
    if (!before || !before->failed()) return;
    rows::CopyRow after = *before;
    after.set_job(copy->job());
    kept_.Update(source, *before, after);
  };
  for (const std::string& address : redelivery.source_addresses()) set_job(address);
  if (redelivery.redirected()) return false;
  if (copy->letter().in_doubt() && old->has_letter()) {
    const rows::CopyRow before = *old;
    old->mutable_letter()->set_in_doubt(true);
    kept_.Update(source, before, *old);
  }
  if (copy->keep_seconds() == 0) return false;
  // Removing a redelivery only undoes it.
  const bool was_removed = CategoryOf(*old) == rows::COPY_REMOVED;
  if (CategoryOf(*copy) == rows::COPY_REMOVED && !was_removed) return false;
  if (old->letter().dsn() == DeadLetter::PENDING) {
    // The row of its DSN names this key.
    set_job(key->address);
    return false;
  }
  CopyKey linked = source;
  linked.ended_us = old->linked_us();
  const CopyKey& delivered_key = old->failed() ? linked : source;
  if (const auto delivered = Load<rows::CopyRow>(tables_, EncodeCopyKey(delivered_key))) {
    rows::CopyRow updated = *delivered;
    updated.set_linked_us(key->ended_us);
    kept_.Update(delivered_key, *delivered, updated);
    copy->set_linked_us(delivered_key.ended_us);
  }
  if (old->has_letter() && !was_removed) copy->mutable_letter()->set_dsn(old->letter().dsn());
  kept_.Drop(old->failed() ? source : linked, command::DropCopies::PURGED);
  return true;
}

void ApplyStep::NoteRedirected(const command::Redelivery& redelivery, const std::string& mailbox) {
  CopyKey key = *FromCommand(redelivery.source());
  for (const std::string& address : redelivery.source_addresses()) {
    key.address = address;
    const auto before = Load<rows::CopyRow>(tables_, EncodeCopyKey(key));
    if (!before || !before->has_letter()) continue;
    const DeadLetter::End end = before->letter().end();
    if (end != DeadLetter::BOUNCED && end != DeadLetter::EXPIRED) continue;
    rows::CopyRow after = *before;
    after.mutable_letter()->set_redirected_to(mailbox);
    after.clear_job();  // No earlier job has to be repeated for it.
    kept_.Update(key, *before, after);
  }
}

void ApplyStep::CountMailingFailure(const MessageRow& message) {
  const QueueId id = QueueId::Parse(message.envelope().mailing()).value_or(QueueId());
  const auto mailing = Load<rows::MailingRow>(tables_, MailingKey(KeyFamily::kMailing, id));
  if (mailing && !mailing->definition().summary_to().empty()) return;
  command::LossCounts& losses = *kept_.totals().mutable_losses();
  losses.set_mailing_failures(losses.mailing_failures() + 1);
}

void ApplyStep::NoteUnreported(const CopyKey& key, MessageFacts message, int64_t now_us,
                               rows::CopyRow* copy) {
  rows::KeptTotalsRow& totals = kept_.totals();
  totals.set_sequence(totals.sequence() + 1);
  copy->mutable_letter()->set_sequence(totals.sequence());
  const absl::Time now = absl::FromUnixMicros(now_us);
  if (absl::FromUnixMicros(key.ended_us) + absl::Seconds(copy->keep_seconds()) <
      now + kDigestReach) {
    totals.mutable_losses()->set_unkept(totals.losses().unkept() + 1);
  }
  if (copy->letter().cause().spam()) return;
  result_.events.push_back(DeadLetterEvent{"unreported", std::move(message), key.address,
                                           key.destination, copy->letter().reason(), now});
}

void ApplyStep::NoteEviction(const CopyKey& key, int64_t now_us) {
  const auto copy = Load<rows::CopyRow>(tables_, EncodeCopyKey(key));
  if (!copy || !IsUnreported(copy->letter())) return;
  const absl::Duration age = absl::FromUnixMicros(now_us) - absl::FromUnixMicros(key.ended_us);
  if (age >= absl::Seconds(copy->keep_seconds())) return;
  rows::KeptTotalsRow& totals = kept_.totals();
  if (copy->letter().cause().spam() || copy->letter().cause().never_known()) {
    if (age < kDigestReach) totals.mutable_losses()->set_unkept(totals.losses().unkept() + 1);
    return;
  }
  if (command_.kept_copies().drop().cause() != command::DropCopies::EVICTED) return;
  totals.mutable_losses()->set_evicted(totals.losses().evicted() + 1);
  totals.set_evicted_us(now_us);
  result_.events.push_back(DeadLetterEvent{"evicted", FactsOfCopy(key, *copy), key.address,
                                           key.destination, copy->letter().reason(),
                                           absl::FromUnixMicros(now_us)});
}

MessageFacts ApplyStep::FactsOfCopy(const CopyKey& key, const rows::CopyRow& copy) const {
  absl::StatusOr<rows::SharedContentRow> content = ReadSharedContent(tables_, copy.content());
  HOLDFAST_CHECK(content.ok()) << "shared content: " << content.status();
  MessageRow message;
  message.mutable_envelope()->Swap(content->mutable_envelope());
  message.set_accepted_us(content->accepted_us());
  return FactsOf(key.queue_id, message);
}

void ApplyStep::QueueDsns(const Notices& notices, const QueueId& about) {
  QueueNotices(notices, about);
  for (const command::Notice& notice : notices) {
    if (StateVersion() < kDeadLetterStateVersion) break;
    tables_.PutNew(LetterKey(LetterKeyKind::kQueuedDsn, notice.enqueue().queue_id()),
                   EncodeRow(awaiting_dsn_));
    awaiting_dsn_.Clear();
  }
}

bool ApplyStep::SettleDsn(const QueueId& dsn, const EndedRecipient& ended) {
  const std::string row_key = LetterKey(LetterKeyKind::kQueuedDsn, dsn.text());
  const auto row = Load<rows::QueuedDsnRow>(tables_, row_key);
  if (!row) return false;
  tables_.Delete(row_key);
  const bool delivered = ended.row.end() == rows::RecipientRow::DELIVERED;
  bool needs_no_report = row->letters().empty();
  for (const command::CopyId& id : row->letters()) {
    const CopyKey key = *FromCommand(id);
    const auto before = Load<rows::CopyRow>(tables_, EncodeCopyKey(key));
    if (!before || before->letter().dsn() != DeadLetter::PENDING) continue;
    rows::CopyRow after = *before;
    after.mutable_letter()->set_dsn(delivered ? DeadLetter::DELIVERED : DeadLetter::FAILED);
    if (IsUnreported(after.letter()))
      NoteUnreported(key, FactsOfCopy(key, after), ended.at_us, &after);
    kept_.Update(key, *before, after);
    needs_no_report = true;
  }
  return needs_no_report;
}

void ApplyStep::PurgeDeadLetters(const QueueId& id, const MessageRow& message) {
  const auto& recipients = message.envelope().recipients();
  std::set<std::string_view> named;
  for (const uint32_t index : NamedRecipients()) {
    if (std::cmp_less(index, recipients.size()))
      named.insert(recipients[static_cast<int>(index)].address());
  }
  const auto purge = [&](const CopyKey& key) {
    if (named.empty() || named.contains(key.address)) kept_.Drop(key, command::DropCopies::PURGED);
  };
  for (const CopyKey& key : ListDeadLetters(tables_, id)) purge(key);
  const command::Redelivery& redelivery = message.envelope().redelivery();
  const std::optional<CopyKey> source = FromCommand(redelivery.source());
  if (!source || redelivery.redirected()) return;
  for (const CopyKey& key : ListDeadLetters(tables_, source->queue_id)) {
    const auto copy = Load<rows::CopyRow>(tables_, EncodeCopyKey(key));
    if (copy && copy->redelivered_as() == id.text()) purge(key);
  }
}

absl::Status ApplyStep::Digest(const command::Digest& digest) {
  if (StateVersion() < kDeadLetterStateVersion) {
    return absl::FailedPreconditionError("the queue group is not at feature level 4 yet");
  }
  if (digest.contact().size() > kCopyAddressBytesMax) {
    return absl::InvalidArgumentError("the contact is not an address");
  }
  const std::string key = LetterKey(LetterKeyKind::kDigest, digest.contact());
  const auto stored = Load<command::DigestState>(tables_, key);
  if (digest.state().version() != (stored ? stored->version() : 0) + 1) {
    return absl::AlreadyExistsError("another command has scheduled or created this digest");
  }
  HOLDFAST_RETURN_IF_ERROR(CheckNotices(digest.notices()));
  tables_.Put(key, EncodeRow(digest.state()));
  const std::optional<QueueId> id = QueueId::Parse(digest.queue_id());
  if (!id) return absl::OkStatus();
  DeadLetterEvent event;
  event.type = "digest";
  event.message.queue_id = *id;
  event.text = BoundedText(digest.summary(), kReplyTextBytesMax);
  event.at = absl::FromUnixMicros(digest.state().created_us());
  for (const command::Notice& notice : digest.notices()) {
    AcceptMessage(notice.enqueue(), {});
    event.address = notice.enqueue().envelope().recipients(0).address();
  }
  result_.events.push_back(std::move(event));
  return absl::OkStatus();
}

}  // namespace holdfast::queue
