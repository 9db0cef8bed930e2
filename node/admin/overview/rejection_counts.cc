#include "node/admin/overview/rejection_counts.h"

#include <algorithm>

#include "proto/traffic_stats.pb.h"

namespace holdfast::node {
namespace {

// With a margin for periods that are extended to whole steps, as in TrafficSeries.
constexpr size_t kRejectionMinutesMax = size_t{25} * 60;
constexpr size_t kRejectionHoursMax = size_t{31} * 24 + 1;

void WriteRejections(const auto& intervals,
                     google::protobuf::RepeatedPtrField<figures::RejectionCount>* to) {
  for (const auto& [number, reasons] : intervals) {
    for (const auto& [reason, tally] : reasons) {
      figures::RejectionCount& one = *to->Add();
      one.set_number(number);
      one.set_reason(reason);
      one.set_count(tally.count);
      one.set_temporary(tally.temporary);
    }
  }
}

}  // namespace

void RejectionCounts::Add(int64_t number, std::string_view reason, Tally tally,
                          size_t intervals_max, Intervals* to) {
  Tally& sum = (*to)[number][std::string(reason)];
  sum.count += tally.count;
  sum.temporary += tally.temporary;
  if (to->size() > intervals_max) to->erase(to->begin());
}

void RejectionCounts::Count(absl::Time at, std::string_view reason, bool temporary) {
  const int64_t seconds = absl::ToUnixSeconds(at);
  const Tally one{1, temporary ? 1U : 0U};
  MutexLock lock(mutex_);
  Add(seconds / 60, reason, one, kRejectionMinutesMax, &minutes_);
  Add(seconds / 3600, reason, one, kRejectionHoursMax, &hours_);
}

void RejectionCounts::Load(const figures::SavedRejections& saved) {
  MutexLock lock(mutex_);
  begins_ = std::min(begins_, absl::FromUnixMicros(saved.begins_us()));
  for (const figures::RejectionCount& one : saved.minutes()) {
    Add(one.number(), one.reason(), {one.count(), one.temporary()}, kRejectionMinutesMax,
        &minutes_);
  }
  for (const figures::RejectionCount& one : saved.hours()) {
    Add(one.number(), one.reason(), {one.count(), one.temporary()}, kRejectionHoursMax, &hours_);
  }
}

void RejectionCounts::Save(figures::SavedRejections* saved) const {
  MutexLock lock(mutex_);
  saved->set_begins_us(absl::ToUnixMicros(begins_));
  WriteRejections(minutes_, saved->mutable_minutes());
  WriteRejections(hours_, saved->mutable_hours());
}

void RejectionCounts::Sum(int64_t from, uint32_t step_seconds, uint32_t steps,
                          figures::SavedRejections* sum) const {
  const int64_t unit = step_seconds % 3600 == 0 ? 3600 : 60;
  const int64_t first = from / unit;
  const int64_t per_step = std::max<int64_t>(step_seconds / unit, 1);
  const int64_t end = first + per_step * steps;
  Intervals by_step;
  {
    MutexLock lock(mutex_);
    sum->set_begins_us(absl::ToUnixMicros(begins_));
    const Intervals& all = unit == 60 ? minutes_ : hours_;
    for (auto one = all.lower_bound(first); one != all.end() && one->first < end; ++one) {
      for (const auto& [reason, tally] : one->second) {
        Add((one->first - first) / per_step, reason, tally, steps, &by_step);
      }
    }
  }
  WriteRejections(by_step, sum->mutable_steps());
}

}  // namespace holdfast::node
