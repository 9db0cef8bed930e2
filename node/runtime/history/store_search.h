// node/runtime/history/store_search.h
// StoreSearch finds one page of results in a HistoryStore, newest first. It reads the messages that
// the index lists under all exact terms, or all messages if there is no such term.
//
// A search that reads many messages in vain is long. It then uses a TextScan to skip those without
// its text. The long searches of a process take turns, so together they use one processor. If one
// waits, the other ends its page early, which also frees its thread for short searches.
//
// Threads: thread-safe; Run() blocks.
// Errors:  what cannot be read is skipped, and the page has a warning for each such file.
// Limits:  32 scans with `kept_candidates_max` messages in all, and the one that runs.
#pragma once

#include <absl/time/time.h>

#include <functional>
#include <list>
#include <vector>

#include "base/clock.h"
#include "node/runtime/history/history_store.h"
#include "node/runtime/history/search_criteria.h"
#include "node/runtime/history/text_scan.h"

namespace holdfast::node {

struct SearchLimits {
  size_t misses_max = 50;  // Of a short search.
  absl::Duration turn = absl::Milliseconds(20);
  TextScanLimits scan = {};
  size_t kept_candidates_max = 1'000'000;
};

class StoreSearch {
 public:
  explicit StoreSearch(const Clock& clock, const SearchLimits& limits = {})
      : clock_(clock), limits_(limits) {}

  // Sets `messages` or `rejections`, and `next_page_token`: all ids from that one up were examined.
  // `until` is a Clock::SinceBoot(). It makes progress even if that has passed. A long search calls
  // `interrupted` after each turn, and ends the page if that returns true.
  absl::StatusOr<admin::TraceResponse> Run(const HistoryStore& store, SearchCriteria criteria,
                                           absl::Duration until,
                                           const std::function<bool()>& interrupted);

 private:
  struct KeptScan {
    TextScan scan;
    absl::Duration resumed;  // A Clock::SinceBoot().
  };

  // Beyond the limits, drops the idle scans and then the youngest.
  void EvictScans();
  // Continues the scan of an earlier page, or begins one. Null if the criteria have no text.
  TextScan* ResumeScan(const SearchCriteria& criteria, const Segments& segments);

  const Clock& clock_;
  const SearchLimits limits_;
  std::list<KeptScan> scans_;  // The oldest first. Only for the search that has the turn.
};

// Joins the pages that several stores returned for one request. Results are left for the next page
// if another store has not been searched as far back.
admin::TraceResponse MergePages(std::vector<admin::TraceResponse> pages, size_t results_max);

}  // namespace holdfast::node
