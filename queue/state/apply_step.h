// queue/state/apply_step.h
// ApplyStep is one Apply() under way: what the verbs share. Internal to queue/state.
// Threads: owned by the apply context. Lifetime: of one Apply().
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/check.h"
#include "proto/command.pb.h"
#include "proto/queue_rows.pb.h"
#include "queue/state/kept_ledger.h"
#include "queue/state/ledger.h"
#include "queue/state/mailing_ledger.h"
#include "queue/state/message_cache.h"
#include "queue/state/queue_state.h"
#include "queue/state/rows.h"

namespace holdfast::queue {

// nullopt: no such row. One that can't be parsed ends the process.
template <typename Row>
std::optional<Row> Load(const TablesReader& tables, const std::string& key) {
  std::optional<std::string> value = tables.Get(key);
  if (!value) return std::nullopt;
  Row row;
  absl::Status decoded = DecodeRow(*value, &row);
  HOLDFAST_CHECK(decoded.ok()) << decoded;
  return row;
}

class ApplyStep {
 public:
  ApplyStep(uint64_t index, const command::Command& command, std::span<const BodyRef> bodies,
            Tables& tables, QueueMutation mutation, MessageRowCache* cache);

  ApplyResult Run(std::vector<Event> earlier);

 private:
  friend class MailingStep;
  using MessageRow = rows::MessageRow;
  using UnitRow = rows::UnitRow;
  struct OpenUnit {
    UnitKey key;
    UnitRow row;
  };
  using Notices = google::protobuf::RepeatedPtrField<command::Notice>;
  // A recipient that this command ends, and what the command says about its copy.
  struct EndedRecipient {
    const rows::RecipientRow& row;
    int64_t at_us = 0;
    uint32_t keep_seconds = 0;
    const command::FailureCause& cause;
    std::string_view ended_by;
    bool dsn_withheld = false;
    bool has_dsn = false;   // The command queues a DSN about the message.
    bool in_doubt = false;  // It is removed while an intent is open.
    bool held = false;
  };
  // Which units a verb changes. With kWithoutIntent, one that has an intent refuses the command.
  enum class Wanted { kAll, kHeld, kNotHeld, kWithoutIntent };
  // How an outcome stands to what the unit knows of its attempt.
  enum class OutcomeKind { kNormal, kLate };

  // apply_submission.cc
  absl::Status Enqueue(const command::Enqueue& enqueue);
  absl::Status Chunk(const command::Chunk& chunk);
  absl::Status Abandon(const command::Abandon& abandon);
  absl::Status CheckEnqueue(const command::Enqueue& enqueue) const;
  absl::Status CheckEnvelope(const command::Envelope& envelope) const;
  absl::Status CheckUnknown(const QueueId& id) const;
  absl::Status CheckNotices(
      const google::protobuf::RepeatedPtrField<command::Notice>& notices) const;
  // Rows of the submission's chunks; kFailedPrecondition unless they are exactly 0 .. count - 1.
  absl::StatusOr<std::vector<BodyRef>> ChunksFor(const QueueId& id, uint32_t count);
  void DropChunks(const QueueId& id, size_t count, uint64_t bytes);
  void AcceptMessage(const command::Enqueue& enqueue, std::vector<BodyRef> content);
  // Completes the message's row and writes it.
  void AddUnits(const QueueId& id, MessageRow& message, int64_t due_us);
  void QueueNotices(const google::protobuf::RepeatedPtrField<command::Notice>& notices,
                    const QueueId& about);

  // apply_attempts.cc
  absl::Status Intents(const command::Intents& intents);
  absl::Status OpenIntent(const command::Intent& intent);
  absl::Status Outcomes(const command::Outcomes& outcomes);
  absl::Status RecordOutcome(const command::AttemptOutcome& outcome);
  absl::StatusOr<OutcomeKind> JudgeOutcome(const command::AttemptOutcome& outcome,
                                           const UnitRow& unit) const;
  absl::Status CheckOutcome(const command::AttemptOutcome& outcome, const UnitRow& unit) const;
  void CloseAttempt(const command::AttemptOutcome& outcome, OutcomeKind kind, UnitRow* unit);
  // Suppressions alone are no attempt, from state version 2 on.
  bool IsAttempt(const command::AttemptOutcome& outcome, const UnitRow& unit) const;
  // Keeps what the unit's row will say of other attempts only, once it goes on.
  void KeepOwnAttempts(const command::AttemptOutcome& outcome, OutcomeKind kind,
                       const UnitRow& before, UnitRow* after) const;
  // Settles the recipients named; false when nothing of the outcome was news.
  bool SettleRecipients(const command::AttemptOutcome& outcome, OutcomeKind kind,
                        const MessageRow& message, const UnitKey& key, UnitRow* unit);
  void FinishUnit(const UnitKey& key, const UnitRow& before, const UnitRow& after,
                  CachedMessage& message, int64_t now_us);

  // apply_operator.cc
  absl::Status ForEach(const google::protobuf::RepeatedPtrField<std::string>& queue_ids,
                       absl::Status (ApplyStep::*verb)(const QueueId&, MessageRow&));
  absl::Status ForOne(const std::string& queue_id,
                      absl::Status (ApplyStep::*verb)(const QueueId&, MessageRow&));
  absl::Status HoldOne(const QueueId& id, MessageRow& message);
  absl::Status ReleaseOne(const QueueId& id, MessageRow& message);
  absl::Status RemoveOne(const QueueId& id, MessageRow& message);
  absl::Status Retry(const command::Retry& retry);
  absl::Status RetryOne(const QueueId& id, MessageRow& message);
  absl::Status RetryUnits(std::span<const OpenUnit> units);
  absl::Status RerouteOne(const QueueId& id, MessageRow& message);
  absl::Status Warn(const command::Warn& warn);
  absl::Status RaiseVersion(const command::RaiseStateVersion& raise);
  absl::Status Bounce(const command::Bounce& bounce);
  void EndAllUnits(const QueueId& id, MessageRow& message, rows::RecipientRow::End end,
                   const rows::AuditRow& audit, int64_t now_us);
  // Ends the message too, and returns true, if it has no other open unit.
  bool EndUnits(const QueueId& id, MessageRow& message, std::span<const OpenUnit> units,
                rows::RecipientRow::End end, const rows::AuditRow& audit, int64_t now_us);

  // apply_recipients.cc
  // Those to which the command is restricted; empty: it is for whole messages.
  const google::protobuf::RepeatedField<uint32_t>& NamedRecipients() const;
  // The wanted units of those recipients, after splitting off others. A refusal changes nothing.
  absl::StatusOr<std::vector<OpenUnit>> TakeNamedUnits(const QueueId& id, MessageRow& message,
                                                       Wanted wanted, int64_t now_us);
  // Returns the part with the named recipients.
  OpenUnit SplitUnit(const OpenUnit& unit, const std::set<uint32_t>& named, MessageRow& message,
                     int64_t now_us);
  // Ends the message's hold if no open unit is held.
  void EndUnusedHold(const QueueId& id, MessageRow& message);

  // apply_replays.cc
  void KeepFingerprint(const QueueId& id, const command::Fingerprint& fingerprint, int64_t now_us);
  absl::Status Confirm(const command::Confirm& confirm);
  // False: it isn't there.
  bool ForgetFingerprint(const std::string& sha256, const std::string& queue_id);
  // Looks at up to `steps` places of the ring, and forgets there what is old, and the oldest while
  // there are more than `kept_max`.
  void ForgetOldFingerprints(int64_t now_us, uint64_t kept_max, uint64_t steps);

  // apply_feedback.cc
  absl::Status RecordFeedback(const command::Feedback& feedback);
  absl::Status SetWebhookCursor(const command::WebhookCursor& cursor);

  // apply_mailings.cc
  absl::Status Mailing(const command::Mailing& mailing);

  // apply_kept.cc
  absl::Status KeptCopies(const command::KeptCopies& kept);
  absl::Status DropCopies(const command::DropCopies& drop);
  absl::Status BeginRedelivery(const command::BeginRedelivery& begin);
  absl::Status Redeliver(const command::Redeliver& redeliver);
  absl::Status CheckRedelivered(const command::Enqueue& enqueue) const;
  // Adds a reference to the source's content, and returns its bodies. Empty: the source is gone.
  std::vector<BodyRef> ReferToSource(const command::Redelivery& redelivery);
  // Keeps the copies that an outcome asks for, of the recipients that it has ended.
  void KeepCopies(const command::AttemptOutcome& outcome, const UnitRow& before,
                  const UnitRow& after, MessageRow& message);
  // Call once for each recipient that ends, before its message does.
  void KeepCopy(const QueueId& id, MessageRow& message, const EndedRecipient& ended);
  // Shares the message's content if `ended` is to be kept.
  rows::CopyRow NewCopy(const QueueId& id, MessageRow& message, const EndedRecipient& ended);
  void ShareContent(const QueueId& id, MessageRow& message);
  // Queues those of the message's copies that exist and have no waiting redelivery.
  void RedeliverCopies(command::Enqueue enqueue, rows::RedeliveryJobRow* job);
  void CountJobEnd(const std::string& job_id, rows::RecipientRow::End end);

  // apply_dead_letters.cc
  absl::Status Digest(const command::Digest& digest);
  // `needs_no_report`: the result of SettleDsn().
  void KeepDeadLetter(const QueueId& id, MessageRow& message, const EndedRecipient& ended,
                      bool needs_no_report);
  rows::DeadLetter LetterOf(const MessageRow& message, const EndedRecipient& ended) const;
  // Makes room for the dead letter of a redelivery, and completes it. False: it is not needed.
  bool ReplaceSource(const command::Redelivery& redelivery, CopyKey* key, rows::CopyRow* copy);
  void CountMailingFailure(const MessageRow& message);
  // Notes in its dead letters that a redelivery has reached the other mailbox.
  void NoteRedirected(const command::Redelivery& redelivery, const std::string& mailbox);
  // Numbers and announces a dead letter that has become unreported.
  void NoteUnreported(const CopyKey& key, MessageFacts message, int64_t now_us,
                      rows::CopyRow* copy);
  void NoteEviction(const CopyKey& key, int64_t now_us);
  MessageFacts FactsOfCopy(const CopyKey& key, const rows::CopyRow& copy) const;
  // QueueNotices() for DSNs. The first one reports `awaiting_dsn_`.
  void QueueDsns(const Notices& notices, const QueueId& about);
  // Passes the end of a DSN on to its dead letters. True: its own failure needs no report.
  bool SettleDsn(const QueueId& dsn, const EndedRecipient& ended);
  void PurgeDeadLetters(const QueueId& id, const MessageRow& message);

  // queue_state.cc: rows and records
  absl::Status Dispatch();
  // Of the group, before this command: what it may do and write.
  uint32_t StateVersion() const;
  std::optional<MessageRow> LoadMessage(const QueueId& id) const;
  // The same through the cache. Null: no such message.
  std::shared_ptr<CachedMessage> SharedMessage(const QueueId& id);
  std::optional<UnitRow> LoadOpenUnit(const UnitKey& key) const;
  std::vector<OpenUnit> LoadOpenUnits(const QueueId& id) const;
  // Of the messages from `first` to `last`.
  std::vector<OpenUnit> ScanOpenUnits(const QueueId& first, const QueueId& last,
                                      size_t units_max) const;
  // Without a scan if the message has only one unit.
  std::vector<OpenUnit> LoadOpenUnits(const QueueId& id, const MessageRow& message) const;
  // Advances `first_open_unit`.
  bool HasOpenUnits(const QueueId& id, CachedMessage& message) const;
  void SaveMessage(const QueueId& id, const MessageRow& message);
  // The last open unit has ended: removes the message's rows, and ends bodies that are not shared.
  void EndMessage(const QueueId& id, const MessageRow& message, int64_t now_us);
  void Remember(const QueueId& id, rows::RememberedRow::Why why, int64_t now_us);
  void ForgetOld(int64_t now_us);
  void RecordAudit(rows::AuditRow row);
  absl::Status TakeItems(std::vector<absl::Status> items);
  MessageFacts FactsOf(const QueueId& id, const MessageRow& message) const;
  RecipientFinal FinalOf(const QueueId& id, const MessageRow& message, const UnitRow& unit,
                         const rows::RecipientRow& recipient, int64_t at_us) const;
  rows::AuditRow AuditOf(std::string_view verb, const QueueId& id, const MessageRow& message) const;

  const uint64_t index_;
  const command::Command& command_;
  const std::span<const BodyRef> bodies_;
  Tables& tables_;
  const QueueMutation mutation_;
  MessageRowCache* const cache_;                   // May be null.
  mutable std::optional<uint32_t> state_version_;  // Once it was asked for.
  ApplyResult result_;
  Ledger ledger_;
  KeptLedger kept_;
  MailingLedger mailings_{tables_, result_.ended_bodies};
  rows::QueuedDsnRow awaiting_dsn_;
  std::vector<bool> adopted_;  // As bodies_.
};

// The text of an AuditRow or a reply, cut to what a row may hold.
std::string BoundedText(std::string_view text, size_t bytes_max);
// A name that may stand in a key and in a log line: 1 to kDestinationBytesMax printable bytes.
bool IsDestination(std::string_view text);

}  // namespace holdfast::queue
