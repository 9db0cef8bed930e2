// node/admin/overview/mail_figures.h
// MailFigures counts mail outcomes from the events that queue groups apply. Each node applies all
// groups, so each counts for the whole cluster. Events are counted at their own timestamps: a node
// that was down and reads the log afterwards gets the same figures as the others.
//
// Threads: thread-compatible; no clock. `now` decides what is evicted.
// Limits:  kDestinationsMax destinations of the last hour; those without failures are evicted
//          first, then those idle for longest. kCountedMax destinations have their own counters.
#pragma once

#include <absl/time/time.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "node/admin/core/deferral.h"
#include "node/admin/overview/rolling_counts.h"
#include "node/admin/overview/traffic_series.h"
#include "queue/state/events.h"

namespace holdfast::figures {
class SavedFigures;
}

namespace holdfast::node {

struct DestinationFigures {
  std::string destination;
  MailCounts counts;      // Recipients in the last hour; `accepted` is not counted here.
  Deferral deferral;      // The last one, which may be older.
  std::string bounce;     // The most common reply among the last hour's bounces.
  absl::Time last_final;  // The last delivery or rejection by a remote host.
  std::string host;  // The last attempt's host, as in events: "mx1.big.example [192.0.2.1]:25".
};

// Monotonic counters of recipients, in groups that this node led at the time.
struct OutcomeCounts {
  uint64_t delivered = 0;
  uint64_t deferred = 0;
  uint64_t bounced = 0;
  uint64_t expired = 0;
};

class MailFigures {
 public:
  enum class Seen {
    kLed,       // This node led the group.
    kFollowed,  // Another did.
    kBefore,    // Already in the day's counts; only the destinations' figures lack them.
  };

  static constexpr size_t kDestinationsMax = 10'000;
  static constexpr size_t kCountedMax = 200;
  static constexpr size_t kCopiedMax = 2000;
  static constexpr size_t kBounceKindsMax = 4;
  static constexpr size_t kHostBytesMax = 300;

  using Day = RollingCounts<144, 600>;    // 24 hours in steps of ten minutes.
  using Seconds = RollingCounts<400, 1>;  // For rates.
  using LastHour = RollingCounts<12, 300>;

  // Counts before `since` are marked as missing.
  explicit MailFigures(absl::Time since);
  MailFigures(const MailFigures&) = delete;  // It points into itself.
  MailFigures& operator=(const MailFigures&) = delete;

  // Whether Count() reads this type of event.
  static bool Reads(const queue::Event& event);
  void Count(std::span<const queue::Event> events, Seen seen, absl::Time now);
  // Marks the interval as incomplete.
  void Miss(absl::Time from, absl::Time to);
  void NoteQueued(absl::Time at, uint64_t messages) { series_.NoteQueued(at, messages); }

  void Save(absl::Time now, figures::SavedFigures* saved) const;
  // Adds the kCopiedMax busiest destinations.
  void SaveDestinations(absl::Time now, figures::SavedFigures* saved) const;
  // Call before Count(). The time since the save is complete unless Miss() marks it.
  void Load(const figures::SavedFigures& saved, absl::Time now);
  // Takes what `other` has and this lacks. Both must have counted up to the same entries.
  void FillFrom(const MailFigures& other, absl::Time now);

  const Day& day() const { return day_; }
  const TrafficSeries& series() const { return series_; }
  // The counts of the `window` before `now`. The window is at most Seconds::kSlots seconds.
  MailCounts Recent(absl::Duration window, absl::Time now) const;
  // Destinations with traffic in the last hour, or with a deferral.
  std::vector<DestinationFigures> Destinations(absl::Time now) const;
  // The destinations with the most recipients handled in the last hour.
  std::vector<std::string> Busiest(size_t max, absl::Time now) const;

  // Gives these destinations their own counters, starting at 0, permanently; all others share one.
  // Those beyond kCountedMax are ignored.
  void CountApart(const std::vector<std::string>& destinations);
  // By destination, "other" for the rest.
  std::map<std::string, OutcomeCounts> Outcomes() const;
  // By BounceClass(); every class is present.
  const std::map<std::string_view, uint64_t>& bounces() const { return bounces_; }

 private:
  // Bounces with the same codes. Their texts often differ, because they repeat the address.
  struct BounceKind {
    std::string codes;
    std::string reply;  // The last one.
    uint32_t count = 0;
    absl::Time at = absl::InfinitePast();
  };
  struct Entry {
    LastHour hour;
    Deferral deferral;
    std::vector<BounceKind> bounces;
    absl::Time last_final = absl::InfinitePast();
    std::string host;
    absl::Time touched = absl::InfinitePast();
    OutcomeCounts* outcomes = nullptr;  // Points into outcomes_; may be shared.
  };

  void CountFinal(const queue::RecipientFinal& final, Seen seen, absl::Time now);
  void CountDeferred(const queue::RecipientDeferred& deferred, Seen seen, absl::Time now);
  void CountComplaint(const command::Feedback& feedback);
  void CountInAll(const TrafficSeries::Sample& sample, const MailCounts& counts, Seen seen);
  Entry& EntryOf(const std::string& destination, absl::Time now);
  static void NoteBounce(const queue::Reply& reply, absl::Time at, Entry* entry);
  void Forget(absl::Time now);

  TrafficSeries series_;
  Day day_;
  Seconds seconds_;
  std::unordered_map<std::string, Entry> destinations_;
  std::map<std::string, OutcomeCounts> outcomes_;
  OutcomeCounts* const others_;
  std::map<std::string_view, uint64_t> bounces_;
};

}  // namespace holdfast::node
