// node/admin/overview/traffic_series.h
// TrafficSeries holds the counts behind `holdfast stats` and the console's charts: by minute for a
// day, and by hour for 30 days. Hours also have rows for destinations, users and streams. What is
// in no row is "other", so dropping a row never changes a sum.
//
// Threads: thread-compatible; no clock.
// Limits:  kOpenRowsMax rows for each dimension of the last two hours, and kRowsMax for older ones.
#pragma once

#include <absl/time/time.h>

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

namespace holdfast::figures {
class SavedSeries;
}

namespace holdfast::node {

class TrafficSeries {
 public:
  // The numbers of both enums are stored.
  enum Outcome : uint8_t { kAccepted, kDelivered, kDeferred, kBounced, kComplained, kOutcomes };
  enum Dimension : uint8_t { kDestination, kUser, kStream, kDimensions };

  static constexpr size_t kRowsMax = 50;
  static constexpr size_t kOpenRowsMax = 2000;

  using Counts = std::array<uint32_t, kOutcomes>;
  using Rows = std::map<std::string, Counts, std::less<>>;
  // Bucket i begins at 2^(i/2) milliseconds.
  using Delays = std::array<uint32_t, 64>;

  struct Interval {
    Counts counts{};
    Delays delays{};
    std::optional<uint64_t> queued;
    bool missing = false;
    std::array<Rows, kDimensions> rows;
  };
  struct Scale {
    int64_t seconds = 0;
    size_t intervals_max = 0;
    std::map<int64_t, Interval> intervals = {};  // By number since 1970. Absent: no mail.

    int64_t NumberOf(absl::Time time) const;
  };
  struct Sample {
    Outcome outcome = kAccepted;
    absl::Time at;
    std::array<std::string_view, kDimensions> names = {};  // An empty destination gets no row.
    absl::Duration delay = absl::ZeroDuration();           // For kDelivered.
  };

  // Intervals that end before `begins` are incomplete.
  explicit TrafficSeries(absl::Time begins) : begins_(begins) {}
  explicit TrafficSeries(const figures::SavedSeries& saved);
  void Save(figures::SavedSeries* saved) const;

  void Count(const Sample& sample);
  // Adds counts that have no details.
  void Add(absl::Time at, const Counts& counts);
  void NoteQueued(absl::Time at, uint64_t messages);
  // Marks the period as incomplete.
  void Miss(absl::Time from, absl::Time to);
  // Takes each interval of which `other` knows more. Both must have counted up to the same entries.
  void FillFrom(const TrafficSeries& other);

  absl::Time begins() const { return begins_; }
  const Scale& minutes() const { return minutes_; }
  const Scale& hours() const { return hours_; }
  bool IsIncomplete(const Scale& scale, int64_t number) const;

 private:
  absl::Time begins_;
  // Each has a margin for periods that are extended to whole steps.
  Scale minutes_{60, size_t{25} * 60};
  Scale hours_{3600, size_t{31} * 24 + 1};
};

}  // namespace holdfast::node
