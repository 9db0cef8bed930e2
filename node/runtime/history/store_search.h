// node/runtime/history/store_search.h
// StoreSearch finds one page of results in a HistoryStore, newest first. It reads the messages that
// the index lists under all exact terms, or all messages if there is no such term.
//
// A search that reads many messages in vain is a scan. Only one scan runs at a time, so that
// searching takes about one processor at most. The others pause briefly and return a page token.
//
// Threads: thread-safe; Run() blocks. Errors: those of the store.
#pragma once

#include <absl/time/time.h>

#include <atomic>
#include <vector>

#include "base/clock.h"
#include "node/runtime/history/history_store.h"
#include "node/runtime/history/search_criteria.h"

namespace holdfast::node {

class StoreSearch {
 public:
  explicit StoreSearch(const Clock& clock) : clock_(clock) {}

  // Sets `messages` or `rejections`, and `next_page_token`: all ids from that one up were examined.
  // `until` is a Clock::SinceBoot(). It makes progress even if that has passed.
  absl::StatusOr<admin::TraceResponse> Run(const HistoryStore& store, SearchCriteria criteria,
                                           absl::Duration until);

 private:
  const Clock& clock_;
  std::atomic<bool> scanning_ = false;
};

// Joins the pages that several stores returned for one request. Results are left for the next page
// if another store has not been searched as far back.
admin::TraceResponse MergePages(std::vector<admin::TraceResponse> pages, size_t results_max);

}  // namespace holdfast::node
