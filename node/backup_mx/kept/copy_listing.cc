#include "node/backup_mx/kept/copy_listing.h"

#include <algorithm>
#include <deque>
#include <iterator>
#include <map>
#include <utility>

namespace holdfast::node {
namespace {

constexpr size_t kExaminedCopiesMax = 20'000;
// More domains are found in the index by age, because each costs a seek in each group.
constexpr size_t kMergedDomainsMax = 50;
constexpr size_t kKeysPerMergeRead = 32;

// Its bytes order the list, and are a page token.
std::string ListPositionOf(const queue::CopyKey& key) { return queue::CopyAgeKey(0, key); }

class CopyMerge {
 public:
  CopyMerge(const MailSelection& selection, const queue::CopyKey& first)
      : selection_(selection), first_(first), first_position_(ListPositionOf(first)) {}

  absl::Status AddGroup(const queue::TablesReader& rows) {
    if (selection_.is_indexed_by_id()) {
      for (const queue::QueueId& id : selection_.queue_ids) AddMessage(rows, id);
    } else if (!selection_.domains.empty() && selection_.domains.size() <= kMergedDomainsMax &&
               selection_.subdomains_by == nullptr) {
      for (const std::string& domain : selection_.domains) AddDomain(rows, domain);
    } else {
      HOLDFAST_ASSIGN_OR_RETURN(const auto totals, queue::ReadKeptTotals(rows));
      for (const auto& period : totals.periods()) {
        if (HasCategory(selection_, period.category())) AddPeriod(rows, period);
      }
    }
    return rows.status();
  }

  absl::StatusOr<admin::KeptListResponse> TakePage(size_t page_size) {
    admin::KeptListResponse page;
    for (size_t examined = 0; !next_.empty(); ++examined) {
      const auto oldest = next_.extract(next_.begin());
      const Candidate& one = oldest.mapped();
      absl::StatusOr<admin::KeptCopy> copy = DescribeCopy(*one.rows, selection_, one.key);
      if (!copy.ok() && !absl::IsNotFound(copy.status())) return copy.status();
      if (examined == kExaminedCopiesMax ||
          (copy.ok() && std::cmp_equal(page.copies_size(), page_size))) {
        page.set_next_page_token(oldest.key());
        break;
      }
      if (copy.ok()) *page.add_copies() = *std::move(copy);
      if (one.continues != nullptr) ReadOn(*one.rows, *one.continues);
      HOLDFAST_RETURN_IF_ERROR(one.rows->status());
    }
    return page;
  }

 private:
  struct Range {
    queue::KeyRange rest;
    std::optional<size_t> index_prefix_bytes;  // Absent: it has the copies themselves.
  };
  struct Candidate {
    const queue::TablesReader* rows;
    queue::CopyKey key;
    Range* continues = nullptr;  // Set in the last key that was read of an unfinished range.
  };

  void AddMessage(const queue::TablesReader& rows, const queue::QueueId& id) {
    for (const queue::CopyKey& key : queue::ListDeadLetters(rows, id)) {
      std::string position = ListPositionOf(key);
      if (position >= first_position_) next_.emplace(std::move(position), Candidate{&rows, key});
      if (next_.size() > kExaminedCopiesMax + 1) next_.erase(std::prev(next_.end()));
    }
  }

  void AddDomain(const queue::TablesReader& rows, const std::string& domain) {
    if (first_.ended_us >= selection_.until_us) return;
    // Copies with equal times are ordered by domain.
    const int64_t from_us = first_.ended_us + (domain < first_.destination ? 1 : 0);
    queue::KeyRange range = queue::CopiesOf(domain, from_us, selection_.until_us);
    if (domain == first_.destination) range.from = queue::EncodeCopyKey(first_);
    ReadOn(rows, ranges_.emplace_back(Range{std::move(range), std::nullopt}));
  }

  void AddPeriod(const queue::TablesReader& rows,
                 const queue::rows::KeptTotalsRow::Period& period) {
    const std::string prefix = queue::AgeIndexPrefix(period.category());
    const auto all =
        queue::CopiesByAge(period.keep_seconds(), period.oldest_us(), selection_.until_us);
    const std::string from = std::max(all.from, queue::CopyAgeKey(period.keep_seconds(), first_));
    ReadOn(rows, ranges_.emplace_back(Range{{prefix + from, prefix + all.to}, prefix.size()}));
  }

  void ReadOn(const queue::TablesReader& rows, Range& range) {
    if (range.rest.from >= range.rest.to) return;
    Candidate* last = nullptr;
    const auto visit = [&](std::string_view bytes, std::string_view) {
      range.rest.from.assign(bytes).push_back('\0');
      const auto key = range.index_prefix_bytes
                           ? queue::DecodeCopyAgeKey(bytes.substr(*range.index_prefix_bytes))
                           : queue::DecodeCopyKey(bytes);
      if (key) last = &next_.emplace(ListPositionOf(*key), Candidate{&rows, *key})->second;
      return true;
    };
    const queue::ScanEnd end =
        rows.Scan(std::string(range.rest.from), range.rest.to, kKeysPerMergeRead, visit);
    if (!end.complete && last != nullptr) last->continues = &range;
  }

  const MailSelection& selection_;
  const queue::CopyKey first_;  // The page begins here.
  const std::string first_position_;
  std::deque<Range> ranges_;
  std::multimap<std::string, Candidate> next_;  // By position.
};

}  // namespace

absl::StatusOr<admin::KeptListResponse> ListCopies(
    std::span<const queue::TablesReader* const> groups, const MailSelection& selection,
    size_t page_size, std::string_view page_token) {
  std::optional<queue::CopyKey> first = queue::CopyKey{"", selection.since_us, {}, ""};
  if (!page_token.empty()) first = queue::DecodeCopyAgeKey(page_token);
  if (!first) return absl::InvalidArgumentError("invalid page token");
  CopyMerge merge(selection, *first);
  for (const queue::TablesReader* rows : groups) HOLDFAST_RETURN_IF_ERROR(merge.AddGroup(*rows));
  return merge.TakePage(page_size);
}

}  // namespace holdfast::node
