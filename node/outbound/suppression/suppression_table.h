// node/outbound/suppression/suppression_table.h
// The suppression table: addresses that our clients' mail is not sent to. It is stored in the
// replicated tables (node/replication/tables), with three companions:
//
//   suppressions       address hash, owner, NUL, stream   one suppression, or its removal
//   full-mailboxes     the same key                       the results of the last mailings
//   doubtful-refusals  the same key, without a stream     the first doubtful refusal
//   mail-origins       origin id                          what tokens refer to (token.h)
//
// A row belongs to one owner or to everybody; suppression_scope.h says which mail it stops. A
// removal leaves a row with its time, so that an earlier event cannot suppress the address again.
//
// Changes are planned against this node's replica, as a batch that fails with kAborted if a row
// that was read has changed. Planning the same change twice has no further effect.
//
// Threads: thread-safe, except SuppressionPlan. Calls may read the disk.
// Errors:  those of TableReader. kDataLoss: a row cannot be parsed.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "node/outbound/suppression/token.h"
#include "node/replication/control/features.h"
#include "node/replication/tables/table_batch.h"

namespace holdfast::command {
class PendingSuppression;
}

namespace holdfast::node {

class TableReader;

inline constexpr std::string_view kSuppressionTable = "suppressions";
inline constexpr std::string_view kFullMailboxTable = "full-mailboxes";
inline constexpr std::string_view kDoubtTable = "doubtful-refusals";
// As the owner: the mail of all users and trusted clients. Only operators write such rows.
inline constexpr std::string_view kEverybody = "*";
// As the stream: all mail in streams of kind BULK.
inline constexpr std::string_view kAllBulkStreams = "*bulk";
inline constexpr size_t kSuppressionNoteBytesMax = 200;
// After so many mailings in a row have bounced with a full mailbox, it is suppressed for so long.
inline constexpr size_t kFullMailboxMailings = 5;
inline constexpr absl::Duration kFullMailboxPeriod = absl::Hours(30 * 24);
// An address is suppressed for as long after its domain did not exist in so many mailings in a row.
inline constexpr size_t kNoDomainMailings = 3;
// A doubtful refusal suppresses if another message got one between these times before.
inline constexpr absl::Duration kDoubtAgeMin = absl::Hours(24);
inline constexpr absl::Duration kDoubtAgeMax = absl::Hours(180 * 24);

// The numbers are stored.
enum class SuppressionReason {
  kManual = 0,
  kUnknownRecipient = 1,
  kMailboxFull = 2,
  kComplaint = 3,
  kUnsubscribe = 4,
};
// "manual", "unknown_recipient", "mailbox_full", "complaint", "unsubscribe".
std::string_view ToString(SuppressionReason reason);
std::optional<SuppressionReason> ParseSuppressionReason(std::string_view name);

struct Suppression {
  std::string address_hash;
  std::string address;  // In lower case. Empty: it was erased, or never known.
  std::string owner;    // A user, empty for trusted clients, or kEverybody.
  std::string stream;   // Empty: all streams.
  SuppressionReason reason = SuppressionReason::kManual;
  absl::Time since = absl::UnixEpoch();
  absl::Time until = absl::InfiniteFuture();
  std::string note;                   // The remote's reply, or the operator's words.
  std::optional<absl::Time> removed;  // Set if it was removed.
  bool forgotten = false;  // Address and note are erased, and events do not restore them.
  // A person has asked that all mail be stopped, also that in no stream. `stream` is empty.
  bool outside_streams = false;
  // Of an opt-out: the From domains of the messages that caused it. Empty: they are not all known.
  std::set<std::string> from_domains = {};
  bool only_stream = false;  // An opt-out that was explicitly limited to `stream`.
  bool bounced = false;      // This opt-out also stands for a hard bounce or a manual row.
  bool automatic = false;    // Only events have asked for this row, and no person.
  std::string mailing;       // Of the message that caused it.
  std::string campaign;      // Of which that mailing is a part.
  // When that message was accepted, or the row was added. It tells users of the same name apart.
  std::optional<absl::Time> owned;

  bool is_opt_out() const {
    return reason == SuppressionReason::kComplaint || reason == SuppressionReason::kUnsubscribe;
  }
  bool is_only_bounce() const {
    return !is_opt_out() && reason != SuppressionReason::kManual && !outside_streams;
  }
  bool IsActive(absl::Time now) const { return !removed && now < until; }
  bool operator==(const Suppression&) const = default;
};

// The active rows of an address, for all owners.
absl::StatusOr<std::vector<Suppression>> SuppressionsOf(const TableReader& tables,
                                                        std::string_view address_hash,
                                                        absl::Time now);
// Whether full-mailbox bounces are being counted, so that a delivery must be reported.
absl::StatusOr<bool> CountsFullMailbox(const TableReader& tables, std::string_view address_hash,
                                       const MailOrigin& origin);
// The same for a doubtful refusal.
absl::StatusOr<bool> HasDoubtfulRefusal(const TableReader& tables, std::string_view address_hash,
                                        std::string_view owner);
absl::StatusOr<std::optional<MailOrigin>> FindOrigin(const TableReader& tables,
                                                     std::string_view origin_id);
// Reads all origins.
absl::StatusOr<bool> HasOriginOf(const TableReader& tables, std::string_view owner);
void PutOrigin(const MailOrigin& origin, TableBatch& batch);

struct SuppressionFilter {
  std::string address_hash = {};  // Empty: all addresses.
  std::optional<std::string> owner = std::nullopt;
  std::optional<std::string> stream = std::nullopt;
  std::optional<SuppressionReason> reason = std::nullopt;
  bool inactive = false;      // Also rows that were removed or have expired.
  bool only_bounces = false;  // See Suppression::is_only_bounce().
  std::string domain = {};    // In lower-case A-labels.
  std::string mailing = {};   // Or a campaign.
  absl::Time since = absl::InfinitePast();
  absl::Time until = absl::InfiniteFuture();
  // When the user `owner` was added. Rows of an earlier user with that name do not match.
  absl::Time owner_added = absl::InfinitePast();
};
// Does not compare the address.
bool Matches(const Suppression& row, const SuppressionFilter& filter, absl::Time now);
struct SuppressionPage {
  std::vector<Suppression> rows;    // By address hash, owner and stream.
  std::optional<std::string> next;  // The next page's cursor; nullopt after the last page.
};
// Examines a bounded number of rows from `cursor` on, so a page may be empty and not the last.
absl::StatusOr<SuppressionPage> ListSuppressions(const TableReader& tables,
                                                 const SuppressionFilter& filter,
                                                 std::string_view cursor, size_t rows_max,
                                                 absl::Time now);

// Collects changes. Each sees the earlier ones.
class SuppressionPlan {
 public:
  enum class Added { kNew, kExisted, kRemovedLater };

  // `tables` outlives it.
  SuppressionPlan(const TableReader& tables, absl::Time now) : tables_(tables), now_(now) {}

  // An active row keeps its reason and time, unless it would expire earlier than `row`, or would
  // hide an opt-out. A removal at or after `row.since` prevails, unless `overrides_removal` is set.
  absl::StatusOr<Added> Add(const Suppression& row, bool overrides_removal);
  // The effect of a bounce, a delivery, a complaint or an unsubscribe.
  absl::Status AddPending(const command::PendingSuppression& pending,
                          std::string_view campaign = {});
  // Makes an active manual row of `owner` without a stream stop mail outside streams too, if it was
  // added within a minute of `added`.
  absl::Status Widen(std::string_view address_hash, std::string_view owner, absl::Time added);
  // These take the key from `row`, and do nothing if there is no such row.
  absl::Status Remove(const Suppression& row);
  absl::Status Forget(const Suppression& row);
  // Undoes the bounces up to `until`. A row stays if a person has asked for it too.
  absl::Status Withdraw(std::string_view address_hash, std::string_view owner,
                        absl::Time until = absl::InfiniteFuture());

  // The evidence of further refusals might not fit into one command.
  bool is_full() const { return refusals_.full(); }
  // Empty if nothing changes.
  TableBatch MakeBatch() const;

 private:
  struct Slot {
    uint64_t version = 0;
    std::optional<std::string> stored;
    std::optional<std::string> planned;
  };
  struct Rows {
    std::string_view table;
    std::optional<std::string> prefix = std::nullopt;  // Of its keys in the store; empty: no list.
    std::map<std::string, Slot> slots = {};
  };

  absl::StatusOr<Slot*> Load(Rows& rows, const std::string& key);
  absl::Status CountMailing(const command::PendingSuppression& pending, Suppression row);
  // Takes a doubtful refusal or a delivery. True: it confirms an earlier refusal.
  absl::StatusOr<bool> CountDoubt(const command::PendingSuppression& pending);
  absl::Status ForgetDoubt(const std::string& key);

  const TableReader& tables_;
  const absl::Time now_;
  TableBatch refusals_;  // See mass_failure.h.
  Rows suppressions_{kSuppressionTable};
  Rows full_mailboxes_{kFullMailboxTable};
  Rows doubts_{kDoubtTable};
};

}  // namespace holdfast::node
