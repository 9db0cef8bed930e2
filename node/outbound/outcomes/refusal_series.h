// node/outbound/outcomes/refusal_series.h
// RefusalSeries holds the refusals on one path that no delivery has refuted, and applies the one
// threshold at which a path has failed. Their words, codes and stages do not matter.
// Threads: thread-compatible; pure.
// Limits:  the first and the last refusals are kept, kRefusalsMax in all.
#pragma once

#include <deque>
#include <string>

#include "base/clock.h"
#include "base/strong_id.h"
#include "node/outbound/outcomes/pause_evidence.h"

namespace holdfast::node {

// The latest times of the deliveries on a path.
struct LastDelivery {
  absl::Time started = absl::InfinitePast();
  absl::Time ended = absl::InfinitePast();

  // Times after `now` are from a clock that has been corrected since, and are dropped.
  void Add(const LastDelivery& other, absl::Time now) {
    if (ended > now) *this = {};
    if (other.ended <= now)
      *this = {std::max(started, other.started), std::max(ended, other.ended)};
  }
};

struct PathRefusal {
  GroupId group = {};
  std::string queue_id = {};
  RefusedMail mail = {};
  std::string sender = {};
  // The mailbox, domain or receiver that could explain it. Empty: it does not count.
  std::string subject = {};
  absl::Time started = {};
  absl::Time ended = {};
  bool is_permanent = false;
  bool is_conclusive = false;  // IsConclusive()
  bool is_unknown_recipient = false;
  bool is_queued = false;
  bool is_urgent = false;  // It alone starts the fallback, unless another source delivers soon.
  // When the same mail was accepted, or refused, from another source.
  absl::Time accepted_elsewhere = absl::InfinitePast();
  absl::Time refused_elsewhere = absl::InfinitePast();

  bool was_compared() const {
    return std::max(accepted_elsewhere, refused_elsewhere) != absl::InfinitePast();
  }
};

struct SeriesSummary {
  bool is_suspect = false;    // It has reached the threshold.
  bool has_failed = false;    // Deliveries that were under way have had their time, too.
  bool is_long = false;       // Even conclusive refusals are in doubt.
  bool is_permanent = false;  // Its permanent refusals alone reach the threshold.
  bool is_of_unknown_recipients = false;
  // These two are empty if there are several.
  std::string only_sender;
  std::string only_sender_domain;
  size_t refusals = 0;
  absl::Time first = absl::InfiniteFuture();
  absl::Time last = absl::InfinitePast();  // The start of the last refused attempt.

  absl::Time accepted_elsewhere = absl::InfinitePast();
  absl::Time refused_elsewhere = absl::InfinitePast();
  // Another source delivers this mail, and a recovery of the receiver does not explain that.
  bool blames_source = false;

  bool may_be_source() const { return accepted_elsewhere >= refused_elsewhere; }
  bool works_elsewhere() const { return accepted_elsewhere > refused_elsewhere; }
};

struct RefusalSeries {
  static constexpr size_t kSubjectsToFail = 3;
  static constexpr size_t kLongMailboxes = 20;
  static constexpr size_t kRefusalsMax = 200;

  void Add(PathRefusal refusal);
  // Refusals are quicker than deliveries, so the series must last for `settle` unless it is long.
  SeriesSummary Summarize(const LastDelivery& delivery, absl::Duration settle,
                          absl::Time now) const;

  std::deque<PathRefusal> refusals;  // Oldest first.
};

}  // namespace holdfast::node
