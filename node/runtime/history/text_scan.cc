#include "node/runtime/history/text_scan.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>

#include "node/runtime/history/event_run.h"

namespace holdfast::node {

TextScan::TextScan(SearchCriteria::TextFilter filter, const TextScanLimits& limits)
    : filter_(std::move(filter)), limits_(limits) {}

void TextScan::Resume(const Segments& segments) {
  std::erase_if(positions_, [](const auto& one) { return one.first.expired(); });
  sources_.clear();
  for (const auto& segment : segments)
    sources_.push_back({segment->newest_id(), segment.get(), &positions_[segment]});
  std::ranges::sort(sources_, {}, &Source::newest_id);
  unread_ = sources_.size();  // A journal may have grown.
}

bool TextScan::InWindow(std::string_view id) const {
  return id > floor_ && (ceiling_.empty() || id < ceiling_);
}

std::string TextScan::AtOrBelow(const std::string& id) const {
  const std::string& unknown =
      unread_ == 0 ? floor_ : std::max(floor_, sources_[unread_ - 1].newest_id);
  if (!InWindow(id) || id <= unknown) return id;
  auto one = candidates_.lower_bound(queue::QueueId::Parse(id).value_or(queue::QueueId()));
  for (; one != candidates_.end() && one->first.text() > unknown; ++one) {
    if (one->second == filter_.fragments) return one->first.ToString();
  }
  return unknown;
}

void TextScan::Advance(const std::string& id, const SearchCriteria& criteria) {
  if (!InWindow(id)) {
    for (auto& [segment, position] : positions_) position = 0;
    unread_ = sources_.size();
    candidates_.clear();
    floor_.clear();
    ceiling_.clear();
  }
  const auto note = [&](const admin::MailEvent& event) {
    const uint32_t fragments = criteria.FragmentsIn(event) & filter_.fragments;
    if (fragments == 0) return;
    Note(event.queue_id(), fragments, id);
    // A DSN is the first event of a message whose arrival is no longer kept.
    Note(event.about(), fragments, id);
  };
  const auto visit = [&](std::string_view run) {
    return VisitEventsWith(run, filter_.needles, note);
  };
  for (bool has_read = false; !has_read && unread_ > 0;) {
    const Source& source = sources_[unread_ - 1];
    if (source.newest_id < id) return;
    // Otherwise the search would examine the segment's messages one by one.
    const bool pays = !filter_.has_terms && (unread_ == 1 || sources_[unread_ - 2].newest_id < id);
    const uint64_t before = *source.position;
    const absl::StatusOr<bool> has_more = source.segment->Scan(
        source.position, pays ? limits_.large_step_bytes : limits_.small_step_bytes, visit);
    if (!has_more.ok()) damage_.emplace(source.segment->path(), has_more.status());
    has_read = *source.position != before;
    if (!has_more.value_or(has_read)) --unread_;
  }
}

void TextScan::Note(const std::string& id, uint32_t fragments, const std::string& searched) {
  const std::optional<queue::QueueId> parsed = queue::QueueId::Parse(id);
  if (!parsed || !InWindow(id)) return;
  candidates_[*parsed] |= fragments;
  if (candidates_.size() <= limits_.candidates_max) return;
  const bool has_passed = candidates_.begin()->first.text() > searched;
  const auto evicted = has_passed ? candidates_.begin() : std::prev(candidates_.end());
  (has_passed ? ceiling_ : floor_) = evicted->first.text();
  candidates_.erase(evicted);
}

}  // namespace holdfast::node
