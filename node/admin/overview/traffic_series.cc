#include "node/admin/overview/traffic_series.h"

#include <algorithm>
#include <cmath>
#include <numeric>
#include <unordered_map>
#include <utility>
#include <vector>

#include "proto/traffic_stats.pb.h"

namespace holdfast::node {
namespace {

constexpr int kSavedRowSize = 2 + TrafficSeries::kOutcomes;

uint64_t VolumeOf(const TrafficSeries::Counts& counts) {
  return std::accumulate(counts.begin(), counts.end(), uint64_t{0});
}

void KeepLargestRows(size_t max, TrafficSeries::Rows* rows) {
  if (rows->size() <= max) return;
  std::vector<TrafficSeries::Rows::iterator> order;
  for (auto row = rows->begin(); row != rows->end(); ++row) order.push_back(row);
  // Stable, so that all nodes keep the same rows.
  std::stable_sort(order.begin(), order.end(),
                   [](auto a, auto b) { return VolumeOf(a->second) > VolumeOf(b->second); });
  for (size_t i = max; i < order.size(); ++i) rows->erase(order[i]);
}

// Null if the interval is older than those that are kept.
TrafficSeries::Interval* IntervalAt(int64_t number, TrafficSeries::Scale* scale) {
  auto& all = scale->intervals;
  if (const auto found = all.find(number); found != all.end()) return &found->second;
  if (all.size() >= scale->intervals_max) {
    if (number < all.begin()->first) return nullptr;
    all.erase(all.begin());
  }
  return &all[number];
}

void CloseHoursBefore(int64_t end, TrafficSeries::Scale* hours) {
  for (auto& [number, hour] : hours->intervals) {
    if (number >= end) return;
    for (TrafficSeries::Rows& rows : hour.rows) KeepLargestRows(TrafficSeries::kRowsMax, &rows);
  }
}

void LoadInterval(const figures::SavedInterval& from, const figures::SavedSeries& series,
                  TrafficSeries::Scale* scale) {
  TrafficSeries::Interval* const to = IntervalAt(from.number(), scale);
  if (to == nullptr) return;
  const auto copy = [](const auto& numbers, auto& array) {
    std::copy_n(numbers.begin(), std::min<size_t>(numbers.size(), array.size()), array.begin());
  };
  copy(from.counts(), to->counts);
  copy(from.delays(), to->delays);
  to->missing = from.missing();
  if (from.has_queued()) to->queued = from.queued();
  for (int i = 0; i + kSavedRowSize <= from.rows_size(); i += kSavedRowSize) {
    const uint32_t dimension = from.rows(i);
    const int name = static_cast<int>(from.rows(i + 1));
    if (dimension >= to->rows.size() || name < 0 || name >= series.names_size()) continue;
    TrafficSeries::Counts& counts = to->rows[dimension][series.names(name)];
    std::copy_n(from.rows().begin() + i + 2, counts.size(), counts.begin());
  }
}

}  // namespace

int64_t TrafficSeries::Scale::NumberOf(absl::Time time) const {
  return std::max<int64_t>(absl::ToUnixSeconds(time), 0) / seconds;
}

TrafficSeries::TrafficSeries(const figures::SavedSeries& saved)
    : begins_(absl::FromUnixMicros(saved.begins_us())) {
  for (const figures::SavedInterval& one : saved.minutes()) LoadInterval(one, saved, &minutes_);
  for (const figures::SavedInterval& one : saved.hours()) LoadInterval(one, saved, &hours_);
}

void TrafficSeries::Save(figures::SavedSeries* saved) const {
  saved->set_begins_us(absl::ToUnixMicros(begins_));
  std::unordered_map<std::string_view, uint32_t> names;
  const auto save = [&](int64_t number, const Interval& from, figures::SavedInterval* to) {
    to->set_number(number);
    to->mutable_counts()->Add(from.counts.begin(), from.counts.end());
    const auto last = std::find_if(from.delays.rbegin(), from.delays.rend(), std::identity());
    to->mutable_delays()->Add(from.delays.begin(), last.base());
    to->set_missing(from.missing);
    if (from.queued) to->set_queued(*from.queued);
    for (uint32_t dimension = 0; dimension < kDimensions; ++dimension) {
      for (const auto& [name, counts] : from.rows[dimension]) {
        const auto [known, is_new] = names.try_emplace(name, saved->names_size());
        if (is_new) saved->add_names(name);
        to->add_rows(dimension);
        to->add_rows(known->second);
        to->mutable_rows()->Add(counts.begin(), counts.end());
      }
    }
  };
  for (const auto& [number, one] : minutes_.intervals) save(number, one, saved->add_minutes());
  for (const auto& [number, one] : hours_.intervals) save(number, one, saved->add_hours());
}

void TrafficSeries::Count(const Sample& sample) {
  const auto bucket = static_cast<size_t>(
      2 * std::log2(std::clamp(absl::ToDoubleMilliseconds(sample.delay), 1.0, 4e9)));
  const auto count = [&](Scale* scale) {
    Interval* const interval = IntervalAt(scale->NumberOf(sample.at), scale);
    if (interval == nullptr) return interval;
    ++interval->counts[sample.outcome];
    if (sample.outcome == kDelivered) ++interval->delays[bucket];
    return interval;
  };
  count(&minutes_);
  Interval* const hour = count(&hours_);
  if (hour == nullptr) return;
  if (hour->rows[kUser].empty()) CloseHoursBefore(hours_.NumberOf(sample.at) - 1, &hours_);
  for (size_t dimension = 0; dimension < kDimensions; ++dimension) {
    const std::string_view name = sample.names[dimension];
    if (dimension == kDestination && name.empty()) continue;
    Rows& rows = hour->rows[dimension];
    auto row = rows.find(name);
    if (row == rows.end()) {
      if (rows.size() >= kOpenRowsMax) KeepLargestRows(kOpenRowsMax / 2, &rows);
      row = rows.emplace(name, Counts{}).first;
    }
    ++row->second[sample.outcome];
  }
}

void TrafficSeries::Add(absl::Time at, const Counts& counts) {
  for (Scale* const scale : {&minutes_, &hours_}) {
    Interval* const interval = IntervalAt(scale->NumberOf(at), scale);
    for (size_t i = 0; interval != nullptr && i < kOutcomes; ++i) interval->counts[i] += counts[i];
  }
}

void TrafficSeries::NoteQueued(absl::Time at, uint64_t messages) {
  for (Scale* const scale : {&minutes_, &hours_}) {
    Interval* const interval = IntervalAt(scale->NumberOf(at), scale);
    if (interval != nullptr) interval->queued = std::max(interval->queued.value_or(0), messages);
  }
}

void TrafficSeries::Miss(absl::Time from, absl::Time to) {
  for (Scale* const scale : {&minutes_, &hours_}) {
    const int64_t last = scale->NumberOf(to);
    const int64_t kept = last - static_cast<int64_t>(scale->intervals_max) + 1;
    for (int64_t number = std::max(scale->NumberOf(from), kept); number <= last; ++number) {
      if (Interval* const interval = IntervalAt(number, scale)) interval->missing = true;
    }
  }
}

bool TrafficSeries::IsIncomplete(const Scale& scale, int64_t number) const {
  const auto found = scale.intervals.find(number);
  return number < scale.NumberOf(begins_) ||
         (found != scale.intervals.end() && found->second.missing);
}

void TrafficSeries::FillFrom(const TrafficSeries& other) {
  const Interval none;
  const auto fill = [&](const Scale& from, Scale* to) {
    for (const auto& one : from.intervals) IntervalAt(one.first, to);
    for (auto& [number, own] : to->intervals) {
      const auto found = from.intervals.find(number);
      const Interval& theirs = found == from.intervals.end() ? none : found->second;
      // A node can miss events, but never counts one twice.
      const std::pair own_rank(VolumeOf(own.counts), !IsIncomplete(*to, number));
      const std::pair their_rank(VolumeOf(theirs.counts), !other.IsIncomplete(from, number));
      const std::optional<uint64_t> queued = std::max(own.queued, theirs.queued);
      if (their_rank > own_rank) own = theirs;
      own.missing = !std::max(own_rank, their_rank).second;
      own.queued = queued;
    }
  };
  fill(other.minutes_, &minutes_);
  fill(other.hours_, &hours_);
  begins_ = std::min(begins_, other.begins_);
}

}  // namespace holdfast::node
