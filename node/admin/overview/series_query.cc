#include "node/admin/overview/series_query.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <numeric>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/text.h"
#include "node/admin/overview/overview_text.h"

namespace holdfast::node {
namespace {

constexpr int64_t kDaySeconds = 86'400;
// The caller computes "30 days ago" earlier than we do, and by another clock.
constexpr int64_t kCallerLagSeconds = 600;
constexpr uint32_t kSeriesRowsMax = 1000;

using WideCounts = std::array<uint64_t, TrafficSeries::kOutcomes>;

void AddElements(const auto& from, auto* to) {
  for (size_t i = 0; i < from.size(); ++i) (*to)[i] += from[i];
}

uint64_t SumOfElements(const auto& all) {
  return std::accumulate(all.begin(), all.end(), uint64_t{0});
}

void SetCounts(const WideCounts& from, admin::SeriesCounts* to) {
  to->set_accepted(from[TrafficSeries::kAccepted]);
  to->set_delivered(from[TrafficSeries::kDelivered]);
  to->set_deferred(from[TrafficSeries::kDeferred]);
  to->set_bounced(from[TrafficSeries::kBounced]);
  to->set_complained(from[TrafficSeries::kComplained]);
}

const TrafficSeries::Rows& RowsBy(admin::SeriesRequest::By by, const TrafficSeries::Interval& one) {
  return one.rows[by == admin::SeriesRequest::USER     ? TrafficSeries::kUser
                  : by == admin::SeriesRequest::STREAM ? TrafficSeries::kStream
                                                       : TrafficSeries::kDestination];
}

// The sum of some intervals.
class PointSum {
 public:
  void Add(const TrafficSeries::Interval& one, bool incomplete,
           const admin::SeriesRequest& request) {
    if (request.has_name()) {
      const TrafficSeries::Rows& rows = RowsBy(request.by(), one);
      const auto row = rows.find(request.name());
      if (row != rows.end()) AddElements(row->second, &counts_);
      incomplete |= rows.size() >= TrafficSeries::kRowsMax && row == rows.end();
    } else {
      AddElements(one.counts, &counts_);
      AddElements(one.delays, &delays_);
      queued_ = std::max(queued_, one.queued);
    }
    (incomplete ? incomplete_ : known_) = true;
  }

  void Fill(int64_t begins, admin::SeriesPoint* point) const {
    point->mutable_begins()->set_seconds(begins);
    if (known_ || SumOfElements(counts_) > 0) SetCounts(counts_, point->mutable_counts());
    point->set_incomplete(incomplete_ || !known_);
    if (queued_) point->set_queued(*queued_);
    if (SumOfElements(delays_) == 0) return;
    point->set_delivery_seconds_median(Percentile(50));
    point->set_delivery_seconds_p95(Percentile(95));
  }

 private:
  // The geometric middle of the bucket.
  double Percentile(uint64_t percent) const {
    const uint64_t rank = (SumOfElements(delays_) * percent + 99) / 100;
    size_t bucket = 0;
    for (uint64_t seen = delays_[0]; seen < rank;) seen += delays_[++bucket];
    return std::round(std::exp2((static_cast<double>(bucket) + 0.5) / 2)) / 1000;
  }

  WideCounts counts_{};
  std::array<uint64_t, std::tuple_size_v<TrafficSeries::Delays>> delays_{};
  std::optional<uint64_t> queued_;
  bool known_ = false;
  bool incomplete_ = false;
};

// In seconds since 1970. `from` is a multiple of `step`.
struct SeriesPeriod {
  const TrafficSeries::Scale* scale;
  int64_t from;
  int64_t to;
  int64_t step;
  int64_t current_until;
};

// The queue is sampled only while the node is up to date. Since the last sample, the others may
// have handled mail that this one has not seen.
int64_t CurrentUntil(const TrafficSeries::Scale& minutes, int64_t now) {
  const auto last = std::find_if(minutes.intervals.rbegin(), minutes.intervals.rend(),
                                 [](const auto& one) { return one.second.queued.has_value(); });
  const bool lags = last != minutes.intervals.rend() && last->first < now / minutes.seconds - 1;
  return lags ? last->first * minutes.seconds : std::numeric_limits<int64_t>::max();
}

absl::Status CheckSeriesRequest(const admin::SeriesRequest& request) {
  if (request.step_seconds() % 60 != 0 || request.step_seconds() > kDaySeconds) {
    return absl::InvalidArgumentError("the step must be whole minutes, and at most a day");
  }
  if (!admin::SeriesRequest::By_IsValid(request.by()) ||
      (request.has_name() && request.by() == admin::SeriesRequest::BY_UNSET)) {
    return absl::InvalidArgumentError("`by` must be DESTINATION, USER or STREAM");
  }
  if (request.with_rejections() && request.by() != admin::SeriesRequest::BY_UNSET) {
    return absl::InvalidArgumentError("`with_rejections` cannot be combined with `by`");
  }
  if (request.rows_max() <= kSeriesRowsMax) return absl::OkStatus();
  return MakeStatus(absl::StatusCode::kInvalidArgument, "rows_max is at most {}", kSeriesRowsMax);
}

absl::StatusOr<SeriesPeriod> PeriodOf(const TrafficSeries& series,
                                      const admin::SeriesRequest& request, int64_t now,
                                      admin::SeriesResponse* response) {
  const int64_t oldest = now - 30 * kDaySeconds;
  const int64_t to = request.has_until() ? std::min(request.until().seconds(), now + 1) : now + 1;
  if (to <= oldest)
    return absl::InvalidArgumentError("`until` is too early: statistics are kept for 30 days");
  int64_t from = request.has_since() ? request.since().seconds() : to - kDaySeconds;
  if (from >= to)
    return absl::InvalidArgumentError("`since` must be in the past, and before `until`");
  if (from < oldest - kCallerLagSeconds) {
    response->add_notes("Statistics are kept for 30 days, so the period was shortened.");
  }
  from = std::max(from, oldest);
  const int64_t wanted = std::max<int64_t>(request.step_seconds(), 60);
  const bool hourly = request.by() != admin::SeriesRequest::BY_UNSET || wanted % 3600 == 0 ||
                      from / wanted * wanted < now - kDaySeconds - 4 * kCallerLagSeconds;
  const TrafficSeries::Scale& scale = hourly ? series.hours() : series.minutes();
  const auto round_up = [](int64_t value, int64_t unit) {
    return (value + unit - 1) / unit * unit;
  };
  const int64_t step = round_up(wanted, scale.seconds);
  return SeriesPeriod{&scale, from / step * step, std::min(round_up(to, step), now + 1), step,
                      CurrentUntil(series.minutes(), now)};
}

void FillPoints(const TrafficSeries& series, const admin::SeriesRequest& request,
                const SeriesPeriod& period, admin::SeriesResponse* response) {
  const TrafficSeries::Scale& scale = *period.scale;
  const TrafficSeries::Interval none;
  PointSum total;
  for (int64_t begins = period.from; begins < period.to; begins += period.step) {
    PointSum point;
    for (int64_t at = begins; at < std::min(begins + period.step, period.to); at += scale.seconds) {
      const int64_t number = at / scale.seconds;
      const auto found = scale.intervals.find(number);
      bool incomplete = series.IsIncomplete(scale, number);
      if (incomplete && found == scale.intervals.end()) continue;  // Before the statistics began.
      incomplete |= at + scale.seconds > period.current_until;
      const TrafficSeries::Interval& one = found == scale.intervals.end() ? none : found->second;
      point.Add(one, incomplete, request);
      total.Add(one, incomplete, request);
    }
    point.Fill(begins, response->add_points());
  }
  total.Fill(period.from, response->mutable_total());
}

void FillRows(const admin::SeriesRequest& request, const SeriesPeriod& period,
              admin::SeriesResponse* response) {
  WideCounts other{};
  std::unordered_map<std::string_view, WideCounts> by_name;
  const TrafficSeries::Scale& hours = *period.scale;
  for (const auto& [number, hour] : hours.intervals) {
    if (number < period.from / hours.seconds || number > (period.to - 1) / hours.seconds) continue;
    AddElements(hour.counts, &other);
    for (const auto& [name, counts] : RowsBy(request.by(), hour))
      AddElements(counts, &by_name[name]);
  }
  std::vector<std::pair<std::string_view, WideCounts>> rows(by_name.begin(), by_name.end());
  std::sort(rows.begin(), rows.end(), [](const auto& a, const auto& b) {
    return std::pair(SumOfElements(b.second), a.first) <
           std::pair(SumOfElements(a.second), b.first);
  });
  rows.resize(std::min<size_t>(
      rows.size(), request.rows_max() == 0 ? TrafficSeries::kRowsMax : request.rows_max()));
  for (const auto& [name, counts] : rows) {
    admin::SeriesRow& row = *response->add_rows();
    row.set_name(std::string(name));
    SetCounts(counts, row.mutable_counts());
    for (size_t i = 0; i < counts.size(); ++i) other[i] -= std::min(other[i], counts[i]);
  }
  if (request.by() == admin::SeriesRequest::DESTINATION) other[TrafficSeries::kAccepted] = 0;
  SetCounts(other, response->mutable_other());
}

}  // namespace

absl::Status QuerySeries(const TrafficSeries& series, const admin::SeriesRequest& request,
                         absl::Time now, admin::SeriesResponse* response) {
  HOLDFAST_RETURN_IF_ERROR(CheckSeriesRequest(request));
  HOLDFAST_ASSIGN_OR_RETURN(const SeriesPeriod period,
                            PeriodOf(series, request, absl::ToUnixSeconds(now), response));
  response->set_step_seconds(static_cast<uint32_t>(period.step));
  FillPoints(series, request, period, response);
  if (request.by() != admin::SeriesRequest::BY_UNSET) FillRows(request, period, response);
  if (absl::FromUnixSeconds(period.from) < series.begins()) {
    response->add_notes(
        format("The statistics begin at {}.", FormatShortTime(series.begins(), now)));
  }
  if (response->total().incomplete()) {
    response->add_notes("Some intervals are incomplete, so the counts may be too low.");
  }
  return absl::OkStatus();
}

}  // namespace holdfast::node
