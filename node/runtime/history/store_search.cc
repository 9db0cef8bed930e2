#include "node/runtime/history/store_search.h"

#include <absl/cleanup/cleanup.h>
#include <absl/time/clock.h>

#include <algorithm>
#include <utility>

#include "node/runtime/history/mail_events.h"
#include "node/runtime/history/traced_message.h"
#include "queue/state/queue_types.h"

namespace holdfast::node {
namespace {

constexpr size_t kEventsOfOneMax = 5'000;  // For a message that is requested by its id.
constexpr size_t kEventsOfManyMax = 200;   // For each message that a search finds.
constexpr size_t kPageBytesMax = 2 << 20;
constexpr size_t kMissesOfAScan = 50;
constexpr size_t kSkipsAtOnce = 64;
constexpr absl::Duration kScanPause = absl::Milliseconds(200);

absl::Time ArrivalOf(std::string_view id) {
  return queue::QueueId::Parse(id).value_or(queue::QueueId()).time();
}

// Collects the matches among candidates, which come newest first.
class PageBuilder {
 public:
  PageBuilder(const HistoryStore& store, const SearchCriteria& criteria)
      : store_(store),
        criteria_(criteria),
        feedback_(store.Cursor({Term{TermKind::kFeedback, ""}}, criteria.since())) {}

  absl::Status Examine(const std::string& id, size_t events_max) {
    HOLDFAST_ASSIGN_OR_RETURN(const std::string with_feedback, feedback_.AtOrBelow(id));
    const HistoryStore::Reading reading{.events_max = kEventsOfOneMax,
                                        .all_outcomes = true,
                                        .feedback = with_feedback == id || store_.reindexing()};
    HOLDFAST_ASSIGN_OR_RETURN(HistoryStore::Message message, store_.ReadMessage(id, reading));
    auto recipients = criteria_.Match(id, message.events);
    if (!recipients) {
      ++misses_;
      return absl::OkStatus();
    }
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
  bool is_scan() const { return misses_ >= kMissesOfAScan; }
  admin::TraceResponse Take(const std::string& token) {
    page_.set_next_page_token(token);
    return std::move(page_);
  }

 private:
  const HistoryStore& store_;
  const SearchCriteria& criteria_;
  IdCursor feedback_;
  admin::TraceResponse page_;
  size_t results_ = 0;
  size_t bytes_ = 0;
  size_t misses_ = 0;
};

// Returns `id` if all cursors have it. Otherwise an older id, above which they have none in common.
absl::StatusOr<std::string> SkipToCommon(std::vector<IdCursor>& cursors, std::string id) {
  for (size_t i = 0; cursors.size() > 1 && i < cursors.size() && !id.empty(); ++i) {
    HOLDFAST_ASSIGN_OR_RETURN(id, cursors[i].AtOrBelow(id));
  }
  return id;
}

}  // namespace

absl::StatusOr<admin::TraceResponse> StoreSearch::Run(const HistoryStore& store,
                                                      SearchCriteria criteria,
                                                      absl::Duration until) {
  criteria.ResolveAddresses([&](const std::vector<Term>& terms) {
    return !store.Cursor(terms, criteria.since()).Below("").value_or("").empty();
  });
  PageBuilder page(store, criteria);
  if (const std::string& id = criteria.queue_id(); !id.empty()) {
    if (ArrivalOf(id) >= criteria.since() && ArrivalOf(id) < criteria.until()) {
      HOLDFAST_RETURN_IF_ERROR(page.Examine(id, kEventsOfOneMax));
    }
    return page.Take("");
  }
  std::vector<IdCursor> cursors;
  for (const std::vector<Term>& terms : criteria.IndexTerms())
    cursors.push_back(store.Cursor(terms, criteria.since()));
  bool has_turn = false;
  const absl::Cleanup end_turn = [&] {
    if (has_turn) scanning_ = false;
  };
  std::string examined;
  size_t skips = 0;  // A page token cannot express the last skip, which the next call repeats.
  HOLDFAST_ASSIGN_OR_RETURN(std::string id, cursors.front().Below(criteria.below()));
  while (!id.empty() && ArrivalOf(id) >= criteria.since()) {
    if (!examined.empty() && skips % kSkipsAtOnce == 0 && clock_.SinceBoot() >= until)
      return page.Take(examined);
    if (page.is_scan() && !has_turn) {
      has_turn = !scanning_.exchange(true);
      if (!has_turn) {
        absl::SleepFor(kScanPause);
        return page.Take(examined);
      }
    }
    HOLDFAST_ASSIGN_OR_RETURN(std::string next, SkipToCommon(cursors, id));
    skips = next == id ? 0 : skips + 1;
    if (next == id) {
      if (page.full()) return page.Take(examined);
      HOLDFAST_RETURN_IF_ERROR(page.Examine(id, kEventsOfManyMax));
      HOLDFAST_ASSIGN_OR_RETURN(next, cursors.front().Below(id));
    }
    examined = std::exchange(id, std::move(next));
  }
  return page.Take("");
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
