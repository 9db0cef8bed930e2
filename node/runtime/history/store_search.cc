#include "node/runtime/history/store_search.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/mutex.h"
#include "base/text.h"
#include "base/utf8.h"
#include "node/runtime/history/mail_events.h"
#include "node/runtime/history/redeliveries.h"
#include "node/runtime/history/traced_message.h"
#include "queue/state/queue_types.h"

namespace holdfast::node {
namespace {

constexpr size_t kEventsOfOneMax = 5'000;  // For a message that is requested by its id.
constexpr size_t kEventsOfManyMax = 200;   // For each message that a search finds.
constexpr size_t kPageBytesMax = 2 << 20;
constexpr size_t kShortSearchStepsMax = 2'000;
constexpr size_t kSkipsAtOnce = 64;
constexpr size_t kKeptScansMax = 32;
constexpr absl::Duration kScanIdleAfter = absl::Seconds(3);

absl::Time ArrivalOf(std::string_view id) {
  return queue::QueueId::Parse(id).value_or(queue::QueueId()).time();
}

// The right to run a long search. The constructor waits for those that came earlier.
class SearchTurn {
 public:
  SearchTurn(const Clock& clock, absl::Duration length) : clock_(clock), length_(length) {
    MutexLock lock(mutex_);
    for (const uint64_t ticket = issued_++; ticket != ended_;) changed_.Wait(mutex_);
    end_ = clock_.SinceBoot() + length_;
  }
  SearchTurn(const SearchTurn&) = delete;
  SearchTurn& operator=(const SearchTurn&) = delete;
  ~SearchTurn() {
    MutexLock lock(mutex_);
    ++ended_;
    changed_.NotifyAll();
  }

  // A turn is extended if nobody waits.
  bool IsOver(const std::function<bool()>& interrupted) {
    const absl::Duration now = clock_.SinceBoot();
    if (now < end_) return false;
    if (interrupted()) return true;
    end_ = now + length_;
    MutexLock lock(mutex_);
    return issued_ - ended_ > 1;
  }

 private:
  // Static, because the limit is for accepted and rejected mail together.
  static inline Mutex mutex_;
  static inline CondVar changed_;
  static inline uint64_t issued_ ABSL_GUARDED_BY(mutex_) = 0;
  static inline uint64_t ended_ ABSL_GUARDED_BY(mutex_) = 0;

  const Clock& clock_;
  const absl::Duration length_;
  absl::Duration end_;
};

// Collects the matches among candidates, which come newest first.
class PageBuilder {
 public:
  PageBuilder(const HistoryStore& store, const SearchCriteria& criteria, Damage& damage)
      : store_(store),
        criteria_(criteria),
        damage_(damage),
        feedback_(store.Cursor({Term{TermKind::kFeedback, ""}}, criteria.since(), &damage)) {}

  absl::Status Examine(const std::string& id, size_t events_max) {
    HOLDFAST_ASSIGN_OR_RETURN(const std::string with_feedback, feedback_.AtOrBelow(id));
    const HistoryStore::Reading reading{.events_max = kEventsOfOneMax,
                                        .all_outcomes = true,
                                        .feedback = with_feedback == id || store_.reindexing(),
                                        .damage = &damage_};
    HOLDFAST_ASSIGN_OR_RETURN(HistoryStore::Message message, store_.ReadMessage(id, reading));
    auto recipients = criteria_.Match(id, message.events);
    if (!recipients) {
      ++misses_;
      return absl::OkStatus();
    }
    HOLDFAST_RETURN_IF_ERROR(AddRedeliveries(store_, &damage_, message.redeliveries, &*recipients));
    admin::TracedMessage& traced = IsRejection(message.events.front().type())
                                       ? *page_.add_rejections()
                                       : *page_.add_messages();
    traced.set_queue_id(id);
    for (admin::TracedRecipient& one : *recipients) *traced.add_recipients() = std::move(one);
    traced.set_events_left_out(message.left_out);
    AddTracedEvents(std::move(message.events), events_max, &traced);
    bytes_ += traced.ByteSizeLong();
    ++results_;
    return absl::OkStatus();
  }

  bool full() const { return results_ >= criteria_.results_max() || bytes_ > kPageBytesMax; }
  size_t misses() const { return misses_; }
  admin::TraceResponse Take(const std::string& token) {
    page_.set_next_page_token(token);
    for (const auto& [path, error] : damage_) {
      // Without the error's offset, so that all pages have the same warning.
      page_.add_warnings(format("results may be incomplete: the history file {} {}", MendUtf8(path),
                                absl::IsDataLoss(error) ? "is damaged" : "cannot be read"));
    }
    return std::move(page_);
  }

 private:
  const HistoryStore& store_;
  const SearchCriteria& criteria_;
  Damage& damage_;
  IdCursor feedback_;
  admin::TraceResponse page_;
  size_t results_ = 0;
  size_t bytes_ = 0;
  size_t misses_ = 0;
};

// Returns `id` if all cursors have it and the scan, if any, allows it. Otherwise an older id, above
// which they have none in common.
absl::StatusOr<std::string> SkipToCommon(std::vector<IdCursor>& cursors, const TextScan* scan,
                                         std::string id) {
  if (scan != nullptr) id = scan->AtOrBelow(id);
  for (size_t i = 0; i < cursors.size() && !id.empty(); ++i) {
    HOLDFAST_ASSIGN_OR_RETURN(id, cursors[i].AtOrBelow(id));
  }
  return id;
}

}  // namespace

// Not least recently used: searches that take turns would evict each other, and none would finish.
void StoreSearch::EvictScans() {
  size_t count = 0;
  size_t candidates = 0;
  const auto is_surplus = [&](const KeptScan& kept) {
    const size_t sum = candidates + kept.scan.candidates();
    if (count == kKeptScansMax || sum > limits_.kept_candidates_max) return true;
    ++count;
    candidates = sum;
    return false;
  };
  if (std::ranges::none_of(scans_, is_surplus)) return;
  const absl::Duration now = clock_.SinceBoot();
  count = candidates = 0;
  scans_.remove_if([&](const KeptScan& kept) {
    return now - kept.resumed > kScanIdleAfter || is_surplus(kept);
  });
}

TextScan* StoreSearch::ResumeScan(const SearchCriteria& criteria, const Segments& segments) {
  const SearchCriteria::TextFilter filter = criteria.Filter();
  if (filter.fragments == 0) return nullptr;
  EvictScans();
  // A new search tries again what could not be read.
  scans_.remove_if([&](const KeptScan& kept) {
    return kept.scan.filter() == filter && criteria.below().empty() && !kept.scan.damage().empty();
  });
  auto kept =
      std::ranges::find_if(scans_, [&](const auto& one) { return one.scan.filter() == filter; });
  if (kept == scans_.end()) kept = scans_.insert(kept, {TextScan(filter, limits_.scan), {}});
  kept->resumed = clock_.SinceBoot();
  kept->scan.Resume(segments);
  return &kept->scan;
}

absl::StatusOr<admin::TraceResponse> StoreSearch::Run(const HistoryStore& store,
                                                      SearchCriteria criteria, absl::Duration until,
                                                      const std::function<bool()>& interrupted) {
  Damage damage;
  criteria.ResolveAddresses([&](const std::vector<Term>& terms) {
    return !store.Cursor(terms, criteria.since(), &damage).Below("").value_or("").empty();
  });
  PageBuilder page(store, criteria, damage);
  if (const std::string& id = criteria.queue_id(); !id.empty()) {
    if (ArrivalOf(id) >= criteria.since() && ArrivalOf(id) < criteria.until()) {
      HOLDFAST_RETURN_IF_ERROR(page.Examine(id, kEventsOfOneMax));
    }
    return page.Take("");
  }
  std::vector<IdCursor> cursors;
  for (const std::vector<Term>& terms : criteria.IndexTerms())
    cursors.push_back(store.Cursor(terms, criteria.since(), &damage));
  // The newest_id() of an older index does not cover all events.
  const bool may_scan = !store.reindexing();
  const Segments segments = store.SegmentsSince(criteria.since());
  std::optional<SearchTurn> turn;
  TextScan* scan = nullptr;
  std::string examined;
  size_t skips = 0;  // A page token cannot express the last skip, which the next call repeats.
  HOLDFAST_ASSIGN_OR_RETURN(std::string id, cursors.front().Below(criteria.below()));
  const auto has_more = [&] { return !id.empty() && ArrivalOf(id) >= criteria.since(); };
  for (size_t steps = 0; has_more(); ++steps) {
    const bool may_end = !examined.empty() && skips % kSkipsAtOnce == 0;
    if (may_end && (clock_.SinceBoot() >= until || (turn && turn->IsOver(interrupted)))) break;
    if (!turn && (page.misses() >= limits_.misses_max || steps >= kShortSearchStepsMax)) {
      turn.emplace(clock_, limits_.turn);
      if (may_scan) scan = ResumeScan(criteria, segments);
    }
    HOLDFAST_ASSIGN_OR_RETURN(std::string next, SkipToCommon(cursors, scan, id));
    skips = next == id ? 0 : skips + 1;
    if (next == id) {
      if (page.full()) break;
      const size_t misses = page.misses();
      HOLDFAST_RETURN_IF_ERROR(page.Examine(id, kEventsOfManyMax));
      if (scan != nullptr && page.misses() > misses) scan->Advance(id, criteria);
      HOLDFAST_ASSIGN_OR_RETURN(next, cursors.front().Below(id));
    }
    examined = std::exchange(id, std::move(next));
  }
  if (scan != nullptr) damage.insert(scan->damage().begin(), scan->damage().end());
  return page.Take(has_more() ? examined : "");
}

admin::TraceResponse MergePages(std::vector<admin::TraceResponse> pages, size_t results_max) {
  admin::TraceResponse merged;
  std::string token;
  std::vector<std::pair<admin::TracedMessage*, bool>> results;  // True for a rejection.
  for (admin::TraceResponse& page : pages) {
    token = std::max(token, page.next_page_token());
    for (admin::TracedMessage& one : *page.mutable_messages()) results.emplace_back(&one, false);
    for (admin::TracedMessage& one : *page.mutable_rejections()) results.emplace_back(&one, true);
    merged.mutable_warnings()->MergeFrom(page.warnings());
    merged.mutable_silent_nodes()->MergeFrom(page.silent_nodes());
  }
  std::erase_if(results, [&token](const auto& one) { return one.first->queue_id() < token; });
  std::ranges::sort(results, [](const auto& a, const auto& b) {
    return a.first->queue_id() > b.first->queue_id();
  });
  size_t count = 0;
  size_t bytes = 0;
  std::string last;
  for (const auto& [one, is_rejection] : results) {
    if (count++ == results_max || bytes > kPageBytesMax) {
      token = last;
      break;
    }
    last = one->queue_id();
    bytes += one->ByteSizeLong();
    *(is_rejection ? merged.add_rejections() : merged.add_messages()) = std::move(*one);
  }
  merged.set_next_page_token(token);
  if (!token.empty()) SetTime(ArrivalOf(token), merged.mutable_searched_back_to());
  return merged;
}

}  // namespace holdfast::node
