// queue/state/mailing_ledger.h
// MailingLedger keeps the counters, indexes and failure rows of mailings (mailings.h) consistent
// while one command is applied. A mailing's rows are read once, and written in Flush(). Internal to
// queue/state. It reads nothing for mail that belongs to no mailing.
// Threads:  owned by the apply context. Lifetime: of one Apply(); its arguments outlive it.
// Errors:   an unreadable row ends the process (CHECK): see queue_state.h.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "proto/queue_rows.pb.h"
#include "queue/state/events.h"
#include "queue/state/tables.h"

namespace holdfast::queue {

struct MailingEntry;  // mailing_entry.h

inline constexpr char kCancelledMailingText[] = "The mailing was cancelled";

// Whether the message's bodies are the template of a mailing, whose row owns them.
inline bool HasTemplate(const rows::MessageRow& message) {
  return message.envelope().has_variables();
}

class MailingLedger {
 public:
  MailingLedger(Tables& tables, std::vector<BodyRef>& ended_bodies);
  ~MailingLedger();

  // Of a message that brings its own content.
  absl::Status CheckSubmitted(const command::Envelope& envelope) const;
  // kFailedPrecondition: the unit's mailing is stopped.
  absl::Status CheckIntent(const rows::UnitRow& unit, int64_t now_us);

  void OnAccepted(const QueueId& id, const rows::MessageRow& message);
  // An outcome or an operator has deferred or ended the recipient with this index. `said` is null
  // for an operator.
  void OnRecipient(const rows::MessageRow& message, uint32_t recipient, const RecipientFinal& event,
                   const command::RecipientOutcome* said = nullptr, bool in_doubt = false);
  // The batches of a mailing have gained recipients, or lost them by expansion or cancellation.
  // Counts that in its campaign, if any.
  void OnBatchesChanged(const MailingEntry& part, int64_t added, bool cancelled, int64_t now_us);
  // Counts and records recipients of a cancelled mailing that have not become messages.
  void OnCancelled(MailingEntry& entry, const command::ExpandBatch& part, int64_t now_us);
  void OnMessageEnded(const QueueId& id, const rows::MessageRow& message);
  // Of feedback that was not recorded before. Does nothing if the group lacks its mailing.
  void OnFeedback(const command::Feedback& feedback);

  // Null: the group has no such mailing.
  MailingEntry* Find(std::string_view mailing);
  MailingEntry& Create(const command::MailingDefinition& definition, int64_t now_us);
  // The entries that count the mailing's recipients: its own, and that of its campaign, if any.
  std::vector<MailingEntry*> Counting(std::string_view mailing);
  // Removes the mailing's own rows. It has no messages, batches or failure rows left.
  void Erase(const QueueId& mailing);

  // Writes what changed, and ends templates that are no longer needed. Call once, last.
  void Flush();

 private:
  void CountRecipient(MailingEntry& entry, const rows::MessageRow& message, uint32_t recipient,
                      const RecipientFinal& event, const command::RecipientOutcome* said);
  void FlushEntry(MailingEntry& entry);

  Tables& tables_;
  std::vector<BodyRef>& ended_bodies_;
  std::map<QueueId, std::unique_ptr<MailingEntry>> entries_;
};

}  // namespace holdfast::queue
