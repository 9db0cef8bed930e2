#include "node/backup_mx/kept/copy_sweeper.h"

#include <algorithm>
#include <limits>
#include <map>
#include <utility>

#include "base/check.h"
#include "base/log.h"
#include "node/replication/groups/group_tables.h"
#include "queue/state/command_codec.h"

namespace holdfast::node {
namespace {

using KeptPeriod = queue::rows::KeptTotalsRow::Period;

constexpr absl::Duration kPassInterval = absl::Seconds(1);
constexpr size_t kCopiesPerPass = 500;
constexpr uint64_t kRoundBytesMin = uint64_t{4} << 20;

// Copies that ended before this time have expired.
int64_t ExpiredBefore(const KeptPeriod& period, absl::Time now) {
  return absl::ToUnixMicros(now - absl::Seconds(period.keep_seconds()));
}

}  // namespace

uint64_t BytesToEvict(uint64_t room_bytes, uint64_t kept_bytes) {
  if (room_bytes >= kEvictionRoomBytes || kept_bytes == 0) return 0;
  const uint64_t lacking = kDiskBytesPerByte * (kEvictionRoomBytes - room_bytes);
  // The store rewrites blob files only once a fiftieth of them is dead (raft/storage/space_plan).
  return std::max({std::min(lacking, kept_bytes / 4), kept_bytes / 40, kRoundBytesMin});
}

void CopySweeper::Tick() {
  if (pending_->load() > 0 || !parts_.level.Speaks(queue::kKeptStateVersion)) return;
  if (parts_.clock.SinceBoot() < next_pass_) return;
  next_pass_ = parts_.clock.SinceBoot() + kPassInterval;
  ReadTotals();
  ConsiderEviction();
  const auto has_expired = [this](const Group& group) { return HasExpired(group); };
  if (round_bytes_ == 0 && std::none_of(groups_.begin(), groups_.end(), has_expired)) return;
  ++*pending_;
  parts_.apply.Post([this] {
    for (const Group& group : groups_) {
      if (round_bytes_ == 0 && HasExpired(group)) Expire(group);
    }
    if (round_bytes_ > 0) Evict();
    --*pending_;
  });
}

void CopySweeper::ReadTotals() {
  while (groups_.size() < parts_.queue_groups) {
    const GroupId id(static_cast<uint32_t>(groups_.size() + 1));
    groups_.push_back({id, parts_.groups.Rows(id), {}});
  }
  for (Group& group : groups_) {
    // Apply reports rows that cannot be read.
    group.totals =
        queue::ReadKeptTotals(GroupReader(*group.rows)).value_or(queue::rows::KeptTotalsRow());
  }
}

void CopySweeper::ConsiderEviction() {
  uint64_t kept_bytes = 0;
  uint64_t evicted_bytes = 0;
  for (const Group& group : groups_) {
    if (!group.totals.periods().empty()) kept_bytes += group.totals.content_bytes();
    evicted_bytes += group.totals.evicted_bytes();
  }
  const absl::Duration now = parts_.clock.SinceBoot();
  if (std::exchange(evicted_bytes_, evicted_bytes) != evicted_bytes) {
    next_round_ = now + kEvictionPause;
  }
  if (round_bytes_ > 0 || now < next_round_) return;
  const DiskBudget& disk = parts_.health.disk();
  round_bytes_ = BytesToEvict(disk.Room(), kept_bytes);
  if (round_bytes_ == 0) return;
  round_from_us_ = std::numeric_limits<int64_t>::min();
  next_round_ = now + kEvictionPause;
  Log(LogLevel::kWarn, "kept_copies_evicted",
      {{"bytes", std::min(round_bytes_, kept_bytes)},
       {"kept_bytes", kept_bytes},
       {"free_bytes", disk.free_bytes()}});
}

bool CopySweeper::HasExpired(const Group& group) const {
  const auto& periods = group.totals.periods();
  const auto has_expired = [this](const KeptPeriod& period) {
    return period.oldest_us() < ExpiredBefore(period, parts_.clock.Now());
  };
  // A wrong clock must not erase anything.
  return std::any_of(periods.begin(), periods.end(), has_expired) &&
         parts_.groups.LeaderOf(group.id).here && parts_.health.MayStamp().ok();
}

void CopySweeper::Expire(const Group& group) {
  std::vector<queue::CopyKey> expired;
  for (const KeptPeriod& period : group.totals.periods()) {
    const std::vector<queue::CopyKey> copies = queue::ListOldestCopies(
        GroupReader(*group.rows), period.keep_seconds(), period.oldest_us(),
        ExpiredBefore(period, parts_.clock.Now()), kCopiesPerPass - expired.size());
    expired.insert(expired.end(), copies.begin(), copies.end());
  }
  if (expired.size() == kCopiesPerPass) next_pass_ = parts_.clock.SinceBoot();
  if (!expired.empty()) Drop(group.id, command::DropCopies::EXPIRED, expired);
}

void CopySweeper::Evict() {
  std::multimap<int64_t, std::pair<const Group*, queue::CopyKey>> oldest;
  for (const Group& group : groups_) {
    for (const KeptPeriod& period : group.totals.periods()) {
      for (queue::CopyKey& key :
           queue::ListOldestCopies(GroupReader(*group.rows), period.keep_seconds(),
                                   std::max(period.oldest_us(), round_from_us_),
                                   std::numeric_limits<int64_t>::max(), kCopiesPerPass)) {
        const int64_t ended_us = key.ended_us;
        oldest.emplace(ended_us, std::pair(&group, std::move(key)));
      }
    }
  }
  std::map<GroupId, std::vector<queue::CopyKey>> chosen;
  size_t count = 0;
  for (const auto& [ended_us, found] : oldest) {
    // Copies with one end time share their content, which only all of them together release.
    const bool shares = ended_us < round_from_us_;
    if (count == kCopiesPerPass || (round_bytes_ == 0 && !shares)) break;
    const auto& [group, key] = found;
    const auto copy = queue::ReadCopy(GroupReader(*group->rows), key);
    if (copy.ok() && !shares) round_bytes_ -= std::min(round_bytes_, copy->content_bytes());
    // The rows here may show the copy for a moment after the leader has dropped it.
    round_from_us_ = ended_us + 1;
    chosen[group->id].push_back(key);
    ++count;
  }
  if (count < kCopiesPerPass) round_bytes_ = 0;
  next_pass_ = parts_.clock.SinceBoot();
  for (const auto& [group, copies] : chosen) Drop(group, command::DropCopies::EVICTED, copies);
}

void CopySweeper::Drop(GroupId group, command::DropCopies::Cause cause,
                       const std::vector<queue::CopyKey>& copies) {
  absl::StatusOr<std::string> bytes = queue::EncodeCommand(queue::DropCommand(cause, copies));
  HOLDFAST_CHECK(bytes.ok()) << "a command of our own can't be encoded: " << bytes.status();
  ++*pending_;
  parts_.groups.Propose(group, {*std::move(bytes), {}},
                        [pending = pending_](const raft::ProposeResult&) { --*pending; });
}

}  // namespace holdfast::node
