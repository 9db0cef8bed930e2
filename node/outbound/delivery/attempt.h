// node/outbound/delivery/attempt.h
// What an attempt is given and what came of it: plain values that pass between the apply context,
// which decides who is attempted, and an io context, where the conversation with the remote runs.
// Threads: values.
#pragma once

#include <absl/time/time.h>

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/byte_budget.h"
#include "base/strong_id.h"
#include "node/outbound/delivery/attempt_slot.h"
#include "node/outbound/delivery/early_intent.h"
#include "node/replication/control/policy.h"
#include "node/replication/groups/body_compression.h"
#include "queue/schedule/route_lookup.h"
#include "raft/storage/body_key.h"
#include "smtp/client/transaction.h"
#include "smtp/dns/next_hop.h"

namespace holdfast::node {

class RecentOutcomes;    // node/outbound/suppression/recent_outcomes.h
struct RecipientTokens;  // node/outbound/suppression/recipient_tokens.h
struct StreamAttempt;    // node/outbound/suppression/send_check.h
struct TableAttempt;     // node/outbound/suppression/send_check.h
struct Source;           // node/outbound/pools/source.h
struct TemplatedMail;

struct AttemptRecipient {
  uint32_t index = 0;  // In the message's list.
  smtp::TransactionRecipient recipient;
  // If set, the recipient gets a transaction of its own.
  std::shared_ptr<const RecipientTokens> tokens = nullptr;
  bool was_refused_by_avoided_host = false;  // In the last attempt.
  bool is_copy = false;                      // For an archive.
};

// Whose word a message has: only mail of our own clients is signed.
enum class MailTrust : uint8_t {
  kUnknown,  // It was accepted below state version 2.
  kNobody,   // A stranger brought it for a relay domain.
  kUs,       // A trusted or authenticated client did, or it is a notice of ours.
};

struct AttemptHost;
struct AttemptTask;

// Records an attempt's progress where it survives a crash. Called on the attempt's io thread.
class DotWitness {
 public:
  virtual ~DotWitness() = default;
  // Before each write that can carry a final dot.
  virtual void BeforeDot() = 0;
  // `result` is that of the task's recipients at `positions`.
  virtual void AfterTransaction(const AttemptTask& task, const std::vector<size_t>& positions,
                                const smtp::TransactionResult& result, const AttemptHost& host,
                                absl::Time now) = 0;
};

// An attempt's place in the adaptive limit of its receiver. Written in the apply context, before
// the attempt connects and after it has ended.
struct ReceiverUse {
  queue::Receiver receiver;
  std::optional<queue::ReceiverLease> lease;  // Absent while the hosts are unknown.
  bool is_returned = false;
  std::optional<queue::ThrottleVerdict> verdict;
};

// One unit (the recipients of one message at one destination) to be attempted once.
struct AttemptTask {
  GroupId group;
  std::string queue_id;
  uint32_t unit = 0;
  uint64_t attempt_id = 0;
  AttemptSlot slot;         // Of its permits: it uses no connections but those of this slot.
  uint64_t leadership = 0;  // Of the group's duties, in which it was granted.
  std::string destination;
  uint32_t attempts_before = 0;
  uint32_t extra_attempts = 0;      // Those of them that used no retry step.
  std::string last_rule;            // The outcome rule that has deferred its first recipient.
  bool tests_first_hop = false;     // Although its route's fallback is in use.
  bool replaces_from = false;       // The From field of this DSN gets the reverse path.
  std::set<std::string> providers;  // Those of its recipients; see command::Recipient.
  absl::Time accepted;
  std::string message_id;
  MailTrust vouched = MailTrust::kUnknown;
  // An untrusted client chose its content, so its refusals are no evidence about other mail.
  bool is_forwarded = false;
  queue::Originator mailer;
  // Everything but the recipients.
  smtp::Transaction transaction;
  std::vector<AttemptRecipient> recipients;
  std::vector<StoredPiece> bodies;
  std::shared_ptr<const TemplatedMail> templated;  // Null: the bodies are the content itself.
  std::shared_ptr<StreamAttempt> stream;           // Null: the message is in no stream.
  std::shared_ptr<TableAttempt> suppression;       // Null: the suppression table cannot stop it.
  std::shared_ptr<Source> source;                  // Null: it leaves from this node's address.
  // If the attempt does not begin, its mail is due again then, and other mail goes first.
  std::optional<absl::Time> postponed_until;
  // One snapshot serves the whole attempt.
  std::shared_ptr<const PolicySnapshot> policy;
  // Crashes make it suspect: no other suspect is attempted beside it.
  bool alone = false;
  // Memory that the attempt may use for content.
  ByteBudget::Reservation memory;
  // Null: the intent is made when the attempt asks for it, before its dot.
  std::shared_ptr<EarlyIntent> early_intent;
  std::shared_ptr<DotWitness> witness;     // May be null.
  std::shared_ptr<RecentOutcomes> recent;  // Null: no host is avoided (avoided_hosts.h).
  std::shared_ptr<ReceiverUse> receiver;   // Null: no adaptive limit applies.

  // Selects the route. Forwarded mail has one at the SRS domain, even if it is sent with none.
  const std::string& route_sender() const {
    return is_forwarded ? mailer.sender : transaction.reverse_path;
  }
  queue::Scope scope() const { return {mailer.sender_domain, destination}; }
  const queue::ReceiverLease* lease() const {
    return receiver && receiver->lease ? &*receiver->lease : nullptr;
  }
  const queue::ThrottleVerdict* throttling() const {
    return receiver && receiver->verdict ? &*receiver->verdict : nullptr;
  }
};

struct AttemptHost {
  std::string remote;        // "mx1.example.net [192.0.2.1]:25"; empty when nobody was reached.
  std::string tls;           // "TLSv1.3 TLS_AES_256_GCM_SHA384"
  std::string local;         // Our own address there.
  std::string address = {};  // Its HostAddress().
  bool is_backup = false;    // See smtp::NextHop.
  friend bool operator==(const AttemptHost&, const AttemptHost&) = default;
};

// Where an attempt is waiting, or where it timed out or lost its connection.
struct AttemptStage {
  smtp::NextHop hop;
  std::string remote;  // As in AttemptHost.
  smtp::Phase phase = smtp::Phase::kConnect;
  bool is_only_host = false;
  absl::Time started = {};
  std::optional<absl::Time> dot_sent = std::nullopt;
};

// An attempt that has been in one stage for some seconds.
struct SlowAttempt {
  std::shared_ptr<const AttemptTask> task;
  AttemptStage stage;
  absl::Duration silent;  // Since its last progress.
};

struct AttemptReport {
  absl::Time started;
  absl::Time ended;
  // One for each of the task's recipients.
  std::vector<smtp::RecipientOutcome> outcomes;
  // The host that gave each of them, where that is known: several may have been asked.
  std::vector<AttemptHost> hosts;
  // For each of them, whether another host has only deferred it, or was not asked. May be empty.
  std::vector<bool> open_elsewhere;
  // Positions of the recipients that need a further transaction, which a rate does not allow
  // now. DropPostponed() removes them from the task and from the lists above.
  std::vector<size_t> postponed;
  // A host that calls everybody unknown has done so again (avoided_hosts.h).
  bool distrusts_host = false;
  // The one that got furthest.
  AttemptHost host;
  // Set if FindUnanswered() finds an outcome, and its host is known.
  std::shared_ptr<const AttemptStage> broken_at;
  // The name in DNS of the key that signed it; empty: none did.
  std::string dkim;
  // No host of the destination could be talked to: the destination is to blame, not the message.
  bool destination_failed = false;
  // An intent was committed for this attempt, or may have been.
  bool intent_made = false;
  // NOTIFY=SUCCESS was passed on to a remote that speaks DSN.
  bool dsn_passed_on = false;
  // False: it was stopped while it waited for its turn.
  bool begun = true;
  // What stays open is due again after this, not by the retry rule (reply_rules.h). Zero: by that.
  absl::Duration wait;
  bool is_extra = false;     // It uses no step of the retry schedule.
  bool keeps_place = false;  // What stays open keeps its due time, whatever `wait` says.
  queue::ReceiverFeedback feedback;
  // The recipients do not expire with this attempt, whatever their age.
  bool postpones_expiry = false;
  // Nothing was sent: these are the replies of the last attempt, whose refusals are now final.
  bool is_replayed = false;
  // We ended it ourselves before the dot; nothing was sent and it doesn't count.
  bool not_sent = false;
  std::string not_sent_reason;
  // That is why: the scheduler knows the way now, and waits in its stead.
  bool waits_for_next_hop = false;
  bool login_failed = false;  // The route's SMTP AUTH failed, or is paused after a failure.
  // Why it was not sent: this body is damaged or missing here. Others may have it.
  std::optional<raft::BodyRef> unreadable;
  // Its checksum is right but it does not decompress, so every replica has the same fault.
  bool unrepairable = false;

  bool HasOutcome(smtp::OutcomeClass wanted) const {
    return std::any_of(outcomes.begin(), outcomes.end(),
                       [wanted](const auto& one) { return one.outcome == wanted; });
  }
};

inline constexpr std::string_view kAttemptsStopped = "attempts are being stopped";

// Of an attempt that was stopped before anything of it was sent.
inline AttemptReport StoppedReport(const AttemptTask& task, absl::Time started, absl::Time ended) {
  AttemptReport report;
  report.started = started;
  report.ended = ended;
  report.outcomes.resize(task.recipients.size());
  report.begun = false;
  report.not_sent = true;
  report.not_sent_reason = std::string(kAttemptsStopped);
  return report;
}

}  // namespace holdfast::node
