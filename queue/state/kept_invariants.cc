#include "queue/state/kept_invariants.h"

#include <algorithm>
#include <limits>
#include <map>
#include <set>
#include <utility>

#include "base/text.h"
#include "queue/state/dead_letters.h"
#include "queue/state/rows.h"

namespace holdfast::queue {
namespace {

class KeptChecker {
 public:
  explicit KeptChecker(const TablesReader& reader) : reader_(reader) {}

  std::vector<std::string> Run() {
    // Without the totals nothing was ever shared.
    if (reader_.Get(KeptTotalsKey())) CountMessages();
    CountCopies();
    CheckContent();
    CheckIndex();
    CheckDsns();
    CheckDestinations();
    CheckKeptTotals();
    return std::move(findings_);
  }

 private:
  // Copies, and the oldest one's time.
  using Periods = std::map<std::pair<uint32_t, rows::CopyCategory>, std::pair<uint64_t, int64_t>>;

  template <typename Visit>
  void ForEachKey(const std::string& prefix, const Visit& visit) {
    const KeyRange range = PrefixRange(prefix);
    reader_.Scan(range.from, range.to, std::numeric_limits<size_t>::max(),
                 [&visit](std::string_view key, std::string_view value) {
                   visit(key, value);
                   return true;
                 });
  }

  template <typename Row, typename Visit>
  void ForEachRow(KeyFamily family, const Visit& visit) {
    ForEachKey(FamilyPrefix(family), [&](std::string_view key, std::string_view value) {
      Row row;
      if (DecodeRow(value, &row).ok()) return visit(std::string(key), row);
      findings_.push_back(format("family {}: unreadable row", static_cast<char>(family)));
    });
  }

  void CountMessages() {
    ForEachRow<rows::MessageRow>(KeyFamily::kMessage, [this](const auto&, const auto& row) {
      if (row.shares_content()) ++references_[SharedContentKey(FromRow(row.bodies(0)))];
    });
  }

  void CountCopies() {
    ForEachRow<rows::CopyRow>(KeyFamily::kCopy, [this](const auto& bytes, const auto& row) {
      const std::optional<CopyKey> key = DecodeCopyKey(bytes);
      if (!key) return findings_.push_back("copy: unreadable key");
      ++references_[SharedContentKey(FromRow(row.content()))];
      for (auto& index_row : IndexRowsOf(*key, row)) index_.insert(std::move(index_row));
      if (row.letter().dsn() == rows::DeadLetter::PENDING) pending_.insert(*key);
      if (IsUnreported(row.letter())) {
        CountUnreported(CategoryOf(row), 1, &unreported_[key->destination]);
      }
      auto& [copies, copy_bytes] = destinations_[KeptDestinationKey(key->destination)];
      ++copies;
      copy_bytes += row.content_bytes();
      auto& [count, oldest_us] = periods_[{row.keep_seconds(), CategoryOf(row)}];
      if (IsJunk(CategoryOf(row))) ++junk_copies_[SharedContentKey(FromRow(row.content()))];
      oldest_us = ++count == 1 ? key->ended_us : std::min(oldest_us, key->ended_us);
    });
  }

  void CheckContent() {
    ForEachRow<rows::SharedContentRow>(
        KeyFamily::kSharedContent, [this](const auto& key, const auto& row) {
          if (row.references() == 0 || row.references() != references_[key]) {
            findings_.push_back(format("content of {}: {} references, counted {}", row.queue_id(),
                                       row.references(), references_[key]));
          }
          references_.erase(key);
          if (row.junk_copies() != junk_copies_[key]) {
            findings_.push_back(format("content of {}: wrong count of spam", row.queue_id()));
          }
          if (row.junk_copies() > 0) junk_bytes_ += row.envelope().content_bytes();
          for (const rows::BodyRefRow& body : row.bodies())
            content_bytes_ += FromRow(body).content_bytes();
        });
    if (!references_.empty()) findings_.push_back("a reference to shared content that is gone");
  }

  void CheckIndex() {
    std::map<std::string, std::string> stored;
    const auto take = [&stored](std::string_view key, std::string_view value) {
      stored.emplace(key, value);
    };
    ForEachKey(FamilyPrefix(KeyFamily::kCopyAge), take);
    for (const auto kind : {LetterKeyKind::kAge, LetterKeyKind::kId, LetterKeyKind::kListed}) {
      ForEachKey(LetterKey(kind), take);
    }
    if (stored != index_) findings_.push_back("copies and their index differ");
  }

  void CheckDsns() {
    const std::string prefix = LetterKey(LetterKeyKind::kQueuedDsn);
    ForEachKey(prefix, [&](std::string_view key, std::string_view value) {
      const std::optional<QueueId> dsn = QueueId::Parse(key.substr(prefix.size()));
      rows::QueuedDsnRow row;
      if (!dsn || !reader_.Get(MessageKey(*dsn)) || !DecodeRow(value, &row).ok()) {
        findings_.push_back("the row of a DSN is unreadable, or has outlived the DSN");
      }
      for (const auto& id : row.letters()) pending_.erase(FromCommand(id).value_or(CopyKey()));
    });
    if (!pending_.empty()) findings_.push_back("a dead letter waits for a DSN that is not queued");
    auto stored = ListUnreportedDestinations(reader_, "", std::numeric_limits<size_t>::max());
    bool equal = stored.size() == unreported_.size();
    for (auto& [destination, row] : stored) {
      row.clear_sequence();
      equal = equal && EncodeRow(row) == EncodeRow(unreported_[destination]);
    }
    if (!equal) findings_.push_back("counters of unreported mail differ from a recount");
  }

  void CheckDestinations() {
    std::map<std::string, std::pair<uint64_t, uint64_t>> stored;
    ForEachRow<rows::KeptDestinationRow>(KeyFamily::kKeptDestination,
                                         [&stored](const auto& key, const auto& row) {
                                           if (row.copies() != 0 || row.bytes() != 0)
                                             stored[key] = {row.copies(), row.bytes()};
                                         });
    if (stored != destinations_) findings_.push_back("counters of copies differ from a recount");
  }

  void CheckKeptTotals() {
    const absl::StatusOr<rows::KeptTotalsRow> totals = ReadKeptTotals(reader_);
    if (!totals.ok()) return findings_.push_back("totals of copies: unreadable");
    Periods stored;
    for (const rows::KeptTotalsRow::Period& period : totals->periods()) {
      stored[{period.keep_seconds(), period.category()}] = {period.copies(), period.oldest_us()};
    }
    if (stored != periods_ || totals->content_bytes() != content_bytes_ ||
        totals->junk_bytes() != junk_bytes_) {
      findings_.push_back("totals of copies differ from a recount");
    }
  }

  const TablesReader& reader_;
  std::vector<std::string> findings_;
  std::map<std::string, uint64_t> references_;   // By the key of the content.
  std::map<std::string, uint64_t> junk_copies_;  // Likewise.
  std::map<std::string, std::string> index_;
  std::set<CopyKey> pending_;
  std::map<std::string, rows::UnreportedRow> unreported_;
  std::map<std::string, std::pair<uint64_t, uint64_t>> destinations_;  // Copies and bytes.
  Periods periods_;
  uint64_t content_bytes_ = 0;
  uint64_t junk_bytes_ = 0;
};

}  // namespace

std::vector<std::string> CheckKeptInvariants(const TablesReader& reader) {
  return KeptChecker(reader).Run();
}

}  // namespace holdfast::queue
