#include "node/admin/overview/traffic_stats.h"

#include <unistd.h>

#include <algorithm>
#include <optional>
#include <span>
#include <vector>

#include "base/log.h"
#include "node/common/new_file.h"
#include "node/config/small_file.h"
#include "proto/traffic_stats.pb.h"

namespace holdfast::node {
namespace {

bool IsPresent(const std::string& path) { return access(path.c_str(), F_OK) == 0; }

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

TrafficStats::TrafficStats(std::string path, const Marks& applied, const Clock& clock,
                           const std::string& older_path)
    : path_(std::move(path)), clock_(clock), started_(clock.Now()), figures_(started_) {
  Load(IsPresent(path_) ? path_ : older_path, applied);
}

void TrafficStats::Look(GroupId group, const AppliedBatch& batch) {
  const absl::Time now = clock_.Now();
  MutexLock lock(mutex_);
  if (replay_) KeepForReplay(group, batch);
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
  ++misses_;
  replay_.reset();
}

uint64_t TrafficStats::misses() const {
  MutexLock lock(mutex_);
  return misses_;
}

void TrafficStats::NoteQueued(uint64_t messages) {
  MutexLock lock(mutex_);
  figures_.NoteQueued(clock_.Now(), messages);
}

void TrafficStats::CountApart(const std::vector<std::string>& destinations) {
  MutexLock lock(mutex_);
  figures_.CountApart(destinations);
}

void TrafficStats::Load(const std::string& path, const Marks& applied) {
  const absl::Time now = started_;
  const absl::StatusOr<std::string> text = IsPresent(path) ? ReadRegularFile(path) : std::string();
  figures::SavedFigures saved;
  const bool readable = text.ok() && saved.ParseFromString(*text);
  if (!readable) {
    Log(LogLevel::kWarn, "figures_begun_anew",
        {{"path", path}, {"reason", text.ok() ? "damaged" : Message(text.status())}});
  }
  if (readable && saved.has_rejections()) rejections_.Load(saved.rejections());
  MutexLock lock(mutex_);
  for (const auto& [group, last] : applied) {
    looked_[group] = last;
    seen_[group] = now;
    before_[group] = {last, last, now};
    if (last > 0) figures_.Miss(now, now);  // Unless the file replaces the figures.
  }
  if (!readable || saved.steps().empty()) return;
  // Events of the downtime arrive with the log. If they do not, Miss() marks the gap.
  figures_.Load(saved, now);
  const absl::Time when = std::min(absl::FromUnixMicros(saved.saved_us()), now);
  for (const figures::SavedMark& mark : saved.marks()) {
    const GroupId group{mark.group()};
    const auto found = applied.find(group);
    if (found == applied.end()) continue;
    before_[group] = {mark.looked(), found->second, when};
    looked_[group] = std::max(found->second, raft::LogIndex{mark.looked()});
    seen_[group] = when;
  }
}

void TrafficStats::SaveTo(figures::SavedFigures* saved) const {
  figures_.Save(clock_.Now(), saved);
  for (const auto& [group, looked] : looked_) {
    figures::SavedMark& mark = *saved->add_marks();
    mark.set_group(group.value());
    mark.set_looked(looked);
  }
}

void TrafficStats::Save() {
  figures::SavedFigures saved;
  {
    MutexLock lock(mutex_);
    // A start that fails early must leave the uncounted entries to the next Recall().
    const auto is_uncounted = [](const auto& one) { return one.second.saved < one.second.applied; };
    if (!recalled_ && std::ranges::any_of(before_, is_uncounted)) return;
    SaveTo(&saved);
  }
  rejections_.Save(saved.mutable_rejections());
  const absl::Status written = WriteDurably(path_, saved.SerializeAsString());
  if (!written.ok()) {
    Log(LogLevel::kWarn, "figures_not_saved", {{"path", path_}, {"reason", Message(written)}});
  }
}

absl::StatusOr<std::string> TrafficStats::CopyForPeer() const {
  figures::SavedFigures saved;
  {
    MutexLock lock(mutex_);
    if (!recalled_) return absl::UnavailableError("the node is starting");
    SaveTo(&saved);
    figures_.SaveDestinations(clock_.Now(), &saved);
  }
  return saved.SerializeAsString();
}

void TrafficStats::BeginMerge() {
  MutexLock lock(mutex_);
  replay_ = Replay{looked_};
}

void TrafficStats::EndMerge() {
  MutexLock lock(mutex_);
  replay_.reset();
}

void TrafficStats::KeepForReplay(GroupId group, const AppliedBatch& batch) {
  size_t next = 0;
  for (const AppliedEntry& entry : batch.entries) {
    for (; next < entry.events_end; ++next) {
      if (!MailFigures::Reads(batch.events[next])) continue;
      if (++replay_->size > kReplayedEventsMax) return replay_.reset();
      replay_->events[group].emplace_back(entry.index, batch.events[next]);
    }
  }
}

TrafficStats::Merge TrafficStats::TryMerge(const figures::SavedFigures& copy) {
  const absl::Time now = clock_.Now();
  Marks marks;
  for (const figures::SavedMark& mark : copy.marks()) marks[GroupId{mark.group()}] = mark.looked();
  MailFigures theirs(now);
  theirs.Load(copy, now);
  MutexLock lock(mutex_);
  if (!replay_ || !copy.has_series()) return Merge::kFailed;
  for (const auto& [group, looked] : looked_) {
    if (marks[group] < replay_->after[group]) return Merge::kFailed;
    if (marks[group] > looked) return Merge::kNotYet;
  }
  for (const auto& [group, events] : replay_->events) {
    for (const auto& [index, event] : events) {
      if (index > marks[group]) theirs.Count({&event, 1}, MailFigures::Seen::kFollowed, now);
    }
  }
  figures_.FillFrom(theirs, now);
  return Merge::kDone;
}

}  // namespace holdfast::node
