#include "node/admin/overview/traffic_stats.h"

#include <algorithm>
#include <optional>
#include <span>
#include <vector>

#include "base/log.h"
#include "node/config/small_file.h"
#include "proto/figures.pb.h"

namespace holdfast::node {
namespace {

using Day = MailFigures::Day;

// The events of entries after `mark`. After a crash some entries are applied again.
std::span<const queue::Event> EventsBehind(const AppliedBatch& batch, raft::LogIndex mark) {
  size_t begin = 0;
  for (const AppliedEntry& entry : batch.entries) {
    if (entry.index > mark) break;
    begin = entry.events_end;
  }
  return std::span(batch.events).subspan(begin);
}

}  // namespace

TrafficStats::TrafficStats(std::string path, const Marks& applied, const Clock& clock)
    : path_(std::move(path)), clock_(clock), started_(clock.Now()), figures_(started_) {
  Load(applied);
}

void TrafficStats::Look(GroupId group, const AppliedBatch& batch) {
  const absl::Time now = clock_.Now();
  MutexLock lock(mutex_);
  raft::LogIndex& looked = looked_[group];
  figures_.Count(EventsBehind(batch, looked),
                 batch.led ? MailFigures::Seen::kLed : MailFigures::Seen::kFollowed, now);
  looked = std::max(looked, batch.last);
  seen_[group] = now;
}

void TrafficStats::Miss(GroupId group, raft::LogIndex last) {
  const absl::Time now = clock_.Now();
  MutexLock lock(mutex_);
  const auto [seen, first] = seen_.try_emplace(group, now);
  figures_.Miss(seen->second, now);
  seen->second = now;
  looked_[group] = last;
}

void TrafficStats::CountApart(const std::vector<std::string>& destinations) {
  MutexLock lock(mutex_);
  figures_.CountApart(destinations);
}

void TrafficStats::Load(const Marks& applied) {
  const absl::Time now = started_;
  const absl::StatusOr<std::optional<std::string>> text = ReadSmallFile(path_);
  figures::SavedFigures saved;
  const bool readable = text.ok() && (!*text || saved.ParseFromString(**text));
  if (!readable) {
    Log(LogLevel::kWarn, "figures_begun_anew",
        {{"path", path_}, {"reason", text.ok() ? "damaged" : Message(text.status())}});
  }
  MutexLock lock(mutex_);
  for (const auto& [group, last] : applied) {
    looked_[group] = last;
    seen_[group] = now;
    before_[group] = {last, last, now};
  }
  if (!readable || saved.steps().empty()) return;
  for (const figures::SavedStep& step : saved.steps()) {
    figures_.day().Put({step.number(),
                        {step.accepted(), step.delivered(), step.deferred(), step.bounced()},
                        step.missing()});
  }
  const absl::Time when = std::min(absl::FromUnixMicros(saved.saved_us()), now);
  // Events of the downtime arrive with the log. If they do not, Miss() marks the gap.
  const int64_t last = Day::NumberOf(now);
  const int64_t kept = last - static_cast<int64_t>(Day::kSlots) + 1;
  for (int64_t number = std::max(Day::NumberOf(when) + 1, kept); number <= last; ++number) {
    figures_.day().Put({number, {}, false});
  }
  for (const figures::SavedMark& mark : saved.marks()) {
    const GroupId group{mark.group()};
    const auto found = applied.find(group);
    if (found == applied.end()) continue;
    before_[group] = {mark.looked(), found->second, when};
    looked_[group] = std::max(found->second, raft::LogIndex{mark.looked()});
    seen_[group] = when;
  }
}

void TrafficStats::Save() {
  const absl::Time now = clock_.Now();
  figures::SavedFigures saved;
  saved.set_saved_us(absl::ToUnixMicros(now));
  {
    MutexLock lock(mutex_);
    const int64_t last = Day::NumberOf(now);
    for (int64_t number = last - static_cast<int64_t>(Day::kSlots) + 1; number <= last; ++number) {
      const Day::Slot slot = figures_.day().At(number);
      figures::SavedStep& step = *saved.add_steps();
      step.set_number(number);
      step.set_accepted(slot.counts.accepted);
      step.set_delivered(slot.counts.delivered);
      step.set_deferred(slot.counts.deferred);
      step.set_bounced(slot.counts.bounced);
      step.set_missing(slot.missing);
    }
    for (const auto& [group, looked] : looked_) {
      figures::SavedMark& mark = *saved.add_marks();
      mark.set_group(group.value());
      mark.set_looked(looked);
    }
  }
  const absl::Status written = WriteDurably(path_, saved.SerializeAsString());
  if (!written.ok()) {
    Log(LogLevel::kWarn, "figures_not_saved", {{"path", path_}, {"reason", Message(written)}});
  }
}

}  // namespace holdfast::node
