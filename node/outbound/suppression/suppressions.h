// node/outbound/suppression/suppressions.h
// Suppressions reads and changes the suppression table (suppression_table.h) for the admin service,
// the HTTP API and the receivers of feedback. Reads and changes are linearizable: each call first
// waits until this node has applied what the control group has committed.
//
// It does not check rights. A caller that acts for a user sets that user as the owner.
//
// Threads:  thread-safe. Calls block, except Resolve() with a callback.
// Lifetime: everything in Parts outlives it, and it outlives TableStore::Stop().
// Errors:   kUnavailable: no quorum, try again. kDeadlineExceeded: the outcome is unknown; all
//           changes can be repeated. kFailedPrecondition: the feature level is too low.
// Limits:   kSuppressionsPerCallMax rows in a call.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "base/clock.h"
#include "base/status.h"
#include "node/outbound/suppression/suppression_table.h"
#include "node/outbound/suppression/token.h"
#include "node/replication/tables/table_batch.h"
#include "proto/command.pb.h"

namespace holdfast::node {

class FeatureLevel;
class TableStore;
class TokenKeys;

inline constexpr size_t kSuppressionsPerCallMax = 10'000;

struct ResolvedToken {
  Token token;
  MailOrigin origin;
};

// Feedback about the token's recipient, without its kind.
command::Feedback FeedbackAbout(const ResolvedToken& resolved);

// An address's hash as 24 hexadecimal digits, and back. nullopt: the text is no such hash.
std::string HashText(std::string_view address_hash);
std::optional<std::string> ParseHashText(std::string_view text);

// A row for `address`, with `since` unset. kInvalidArgument, with the reason: it is no address.
absl::StatusOr<Suppression> SuppressionFor(std::string_view address, std::string_view owner,
                                           std::string_view stream, SuppressionReason reason);
// Checks the note, and the names of owner and stream. kInvalidArgument says what is wrong.
absl::Status CheckSuppression(const Suppression& row);

class Suppressions {
 public:
  struct Parts {
    TableStore& tables;
    TokenKeys& keys;
    const Clock& clock;
    // Whether this node's clock may stamp rows, and its disk may take more of them.
    std::function<absl::Status()> may_stamp = [] { return absl::OkStatus(); };
    std::function<absl::Status()> may_grow = [] { return absl::OkStatus(); };
  };
  struct Counts {
    size_t added = 0;
    size_t existed = 0;
    size_t removed_later = 0;  // Skipped, because the address was removed after the row's time.
  };
  using Audit = std::optional<TableAudit>;

  explicit Suppressions(Parts parts) : parts_(std::move(parts)) {}

  // A row whose `since` is unset gets the current time, and overrides an earlier removal. Such
  // an opt-out without a stream is stored for kAllBulkStreams. Such a
  // manual row without a stream also stops mail outside streams.
  absl::StatusOr<Counts> Add(std::span<const Suppression> rows, const Audit& audit,
                             absl::Time deadline);
  // Removes the active rows of one address that match, and returns how many there were. With
  // `forget`, it also erases the address from all matching rows, and counts those.
  absl::StatusOr<size_t> Remove(const SuppressionFilter& filter, bool forget, const Audit& audit,
                                absl::Time deadline);
  // Removes the rows of the page that List() would return, and returns that page.
  absl::StatusOr<SuppressionPage> RemovePage(const SuppressionFilter& filter,
                                             std::string_view cursor, const Audit& audit,
                                             absl::Time deadline);
  // Erases one address from the rows that match. They stay in force.
  absl::StatusOr<size_t> Forget(const SuppressionFilter& filter, const Audit& audit,
                                absl::Time deadline);
  // SuppressionPlan::Widen() for the address, owner and `since` of each of up to 2,000 rows.
  absl::Status Widen(std::span<const Suppression> added, absl::Time deadline);
  // See ListSuppressions(). Skips empty pages for up to a second.
  absl::StatusOr<SuppressionPage> List(const SuppressionFilter& filter, std::string_view cursor,
                                       size_t rows_max);

  // Verifies a token and looks up its origin. Calls `done` once, on any thread or inside the call.
  // kNotFound: it is certainly not valid. Any other error: this node cannot tell now. Does not
  // check expiry.
  using Resolved = std::function<void(const absl::StatusOr<ResolvedToken>&)>;
  void Resolve(std::string text, TokenPurpose purpose, Resolved done);
  absl::StatusOr<ResolvedToken> Resolve(std::string text, TokenPurpose purpose);

 private:
  absl::Status AwaitCurrent();
  absl::StatusOr<ResolvedToken> ResolveHere(std::string_view text, TokenPurpose purpose);
  // Plans and writes, again if the rows were changed meanwhile.
  absl::Status Change(const std::function<absl::Status(SuppressionPlan&)>& plan, const Audit& audit,
                      absl::Time deadline);
  absl::StatusOr<Counts> AddPart(std::span<const Suppression* const> rows, const Audit& audit,
                                 absl::Time deadline);
  absl::StatusOr<size_t> ChangeAddress(SuppressionFilter filter, bool remove, bool forget,
                                       const Audit& audit, absl::Time deadline);

  const Parts parts_;
};

}  // namespace holdfast::node
