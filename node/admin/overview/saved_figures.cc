// The part of MailFigures that converts to and from proto/traffic_stats.proto, and merges a peer's
// copy.
#include <algorithm>
#include <utility>

#include "node/admin/overview/mail_figures.h"
#include "proto/traffic_stats.pb.h"

namespace holdfast::node {
namespace {

using SavedSteps = google::protobuf::RepeatedPtrField<figures::SavedStep>;

template <typename Ring>
void SaveRing(const Ring& ring, absl::Time now, SavedSteps* steps) {
  const int64_t last = Ring::NumberOf(now);
  for (int64_t number = last - static_cast<int64_t>(Ring::kSlots) + 1; number <= last; ++number) {
    const typename Ring::Slot slot = ring.At(number);
    figures::SavedStep& step = *steps->Add();
    step.set_number(number);
    step.set_accepted(slot.counts.accepted);
    step.set_delivered(slot.counts.delivered);
    step.set_deferred(slot.counts.deferred);
    step.set_bounced(slot.counts.bounced);
    step.set_missing(slot.missing);
  }
}

void LoadRing(const SavedSteps& steps, auto* ring) {
  for (const figures::SavedStep& step : steps) {
    ring->Put({step.number(),
               {step.accepted(), step.delivered(), step.deferred(), step.bounced()},
               step.missing()});
  }
}

// Older releases saved only four counts for each ten minutes. They stay marked as incomplete.
TrafficSeries SeriesOfSteps(const figures::SavedFigures& saved) {
  const absl::Time when = absl::FromUnixMicros(saved.saved_us());
  TrafficSeries series(when);
  series.Miss(when, when);
  for (const figures::SavedStep& step : saved.steps()) {
    const TrafficSeries::Counts counts = {step.accepted(), step.delivered(), step.deferred(),
                                          step.bounced(), 0};
    if (counts != TrafficSeries::Counts{})
      series.Add(MailFigures::Day::BeginOf(step.number()), counts);
  }
  return series;
}

}  // namespace

void MailFigures::Save(absl::Time now, figures::SavedFigures* saved) const {
  saved->set_saved_us(absl::ToUnixMicros(now));
  SaveRing(day_, now, saved->mutable_steps());
  series_.Save(saved->mutable_series());
}

void MailFigures::SaveDestinations(absl::Time now, figures::SavedFigures* saved) const {
  for (const std::string& name : Busiest(kCopiedMax, now)) {
    const Entry& entry = destinations_.at(name);
    figures::SavedDestination& to = *saved->add_destinations();
    to.set_name(name);
    SaveRing(entry.hour, now, to.mutable_steps());
    to.set_deferral(entry.deferral.text);
    to.set_deferral_remote(entry.deferral.remote);
    to.set_deferral_kind(static_cast<uint32_t>(entry.deferral.kind));
    to.set_deferral_us(absl::ToUnixMicros(entry.deferral.at));
    if (entry.last_final != absl::InfinitePast())
      to.set_last_final_us(absl::ToUnixMicros(entry.last_final));
    to.set_host(entry.host);
    for (const BounceKind& kind : entry.bounces) {
      figures::SavedBounce& bounce = *to.add_bounces();
      bounce.set_codes(kind.codes);
      bounce.set_reply(kind.reply);
      bounce.set_count(kind.count);
      bounce.set_at_us(absl::ToUnixMicros(kind.at));
    }
  }
}

void MailFigures::Load(const figures::SavedFigures& saved, absl::Time now) {
  day_ = {};
  LoadRing(saved.steps(), &day_);
  series_ = saved.has_series() ? TrafficSeries(saved.series()) : SeriesOfSteps(saved);
  for (const figures::SavedDestination& from : saved.destinations()) {
    Entry& entry = EntryOf(from.name(), now);
    LoadRing(from.steps(), &entry.hour);
    if (!from.deferral().empty()) {
      entry.deferral = {from.deferral(), from.deferral_remote(),
                        static_cast<Deferral::Kind>(from.deferral_kind()),
                        absl::FromUnixMicros(from.deferral_us())};
    }
    if (from.has_last_final_us()) entry.last_final = absl::FromUnixMicros(from.last_final_us());
    entry.host = from.host();
    for (const figures::SavedBounce& one : from.bounces()) {
      entry.bounces.push_back(
          {one.codes(), one.reply(), one.count(), absl::FromUnixMicros(one.at_us())});
    }
  }
}

void MailFigures::FillFrom(const MailFigures& other, absl::Time now) {
  series_.FillFrom(other.series_);
  day_.FillFrom(other.day_, now);
  for (const auto& [name, theirs] : other.destinations_) {
    Entry& own = EntryOf(name, now);
    if (theirs.hour.Sum(now).total() <= own.hour.Sum(now).total()) continue;
    OutcomeCounts* const outcomes = own.outcomes;
    own = theirs;
    own.outcomes = outcomes;
  }
}

}  // namespace holdfast::node
