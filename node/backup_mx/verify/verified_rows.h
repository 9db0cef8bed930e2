// node/backup_mx/verify/verified_rows.h
// The rows that recipient verification keeps in the replicated tables, and the buffer in which
// changes wait to be written in batches. Each table has one list for each domain.
//
//   table                      key                                value
//   verified                   local part, unquoted, lower case   "SECONDS" or "SECONDS SPELLING"
//   runtime/catch_all          "check"                            "SECONDS 0|1 PRIMARY"
//   runtime/deleted_mailboxes  number of a slot                   "SECONDS LOCAL_PART"
//   verified_subdomains        a subdomain that has lists above   empty
//
// Threads: values and pure functions; UnwrittenRows is thread-compatible.
// Errors:  a value that cannot be decoded counts as absent.
#pragma once

#include <absl/time/time.h>

#include <compare>
#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <string_view>

namespace holdfast::node {

inline constexpr std::string_view kVerifiedTable = "verified";
inline constexpr std::string_view kCatchAllTable = "runtime/catch_all";
inline constexpr std::string_view kCatchAllCheckKey = "check";
inline constexpr std::string_view kDeletedMailboxesTable = "runtime/deleted_mailboxes";
// No runtime table: a backup needs it, because the upkeep finds the restored lists only here.
inline constexpr std::string_view kSubdomainsTable = "verified_subdomains";
inline constexpr size_t kVerifiedSubdomainsMax = 1000;  // Of one hosted domain.

struct VerifiedRowKey {
  std::string_view table;  // One of the constants above.
  std::string domain;
  std::string key;

  friend auto operator<=>(const VerifiedRowKey&, const VerifiedRowKey&) = default;
};
// nullopt deletes the row.
using VerifiedRowChanges = std::map<VerifiedRowKey, std::optional<std::string>>;

// The primary accepted an address.
struct ConfirmedAddress {
  absl::Time at;
  std::string spelling;  // The local part as it was accepted. Some primaries distinguish case.

  std::string Encode(std::string_view key) const;
  static std::optional<ConfirmedAddress> Decode(std::string_view key, std::string_view value);
};

// The primary's answer for a random address.
struct CatchAllCheck {
  absl::Time at;
  bool accepts_all = false;
  std::string primary;

  std::string Encode() const;
  static std::optional<CatchAllCheck> Decode(std::string_view value);
};

// Changes that this node's tables may not show yet. Lookups consult it first.
class UnwrittenRows {
 public:
  explicit UnwrittenRows(size_t rows_max) : rows_max_(rows_max) {}

  // Changes beyond `rows_max` are dropped: the primary can be asked again.
  void Add(VerifiedRowChanges changes);
  // nullptr: no change of this row is pending.
  const std::optional<std::string>* Find(const VerifiedRowKey& key) const;

  // The next batch to write. Find() shows it until the next call, because the tables show a write
  // a moment after its confirmation.
  const VerifiedRowChanges& TakeBatch(size_t rows_max);
  // The last batch was not written. Newer changes of its rows win.
  void RetryBatch() { waiting_.merge(batch_); }

 private:
  const size_t rows_max_;
  VerifiedRowChanges waiting_;
  VerifiedRowChanges batch_;
};

}  // namespace holdfast::node
