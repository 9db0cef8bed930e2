#include "node/backup_mx/kept/copy_sweeper.h"

#include <algorithm>
#include <limits>
#include <map>
#include <optional>
#include <utility>

#include "base/log.h"
#include "node/backup_mx/kept/digest.h"
#include "node/replication/groups/group_tables.h"
#include "proto/command.pb.h"
#include "queue/state/dead_letters.h"
#include "queue/state/rows.h"

namespace holdfast::node {
namespace {

using KeptPeriod = queue::rows::KeptTotalsRow::Period;

constexpr absl::Duration kPassInterval = absl::Seconds(1);
constexpr size_t kCopiesPerPass = 500;
constexpr uint64_t kRoundBytesMin = uint64_t{4} << 20;
// About the size of the rows of a dead letter. Small spam to many recipients also takes space.
constexpr uint64_t kLetterRowBytes = 500;

// Copies that ended before this time have expired.
int64_t ExpiredBefore(const KeptPeriod& period, absl::Time now) {
  return absl::ToUnixMicros(now - absl::Seconds(period.keep_seconds()));
}

constexpr int kJunkRank = 0;
constexpr int kLastRank = 1;

// Copies with a lower rank are evicted first, and those without one never.
std::optional<int> EvictionRank(const KeptPeriod& period) {
  if (queue::IsJunk(period.category())) return kJunkRank;
  switch (period.category()) {
    case queue::rows::COPY_DSN_PENDING:
    case queue::rows::COPY_UNREPORTED:
    case queue::rows::COPY_QUARANTINED:
      return std::nullopt;
    default:
      return kLastRank;
  }
}

}  // namespace

uint64_t BytesToEvict(uint64_t room_bytes, uint64_t kept_bytes) {
  if (room_bytes >= kEvictionRoomBytes || kept_bytes == 0) return 0;
  const uint64_t lacking = kDiskBytesPerByte * (kEvictionRoomBytes - room_bytes);
  // The store rewrites blob files only once a fiftieth of them is dead (raft/storage/space_plan).
  return std::max({std::min(lacking, kept_bytes / 4), kept_bytes / 40, kRoundBytesMin});
}

CopySweeper::CopySweeper(const NodeEnv& env) : env_(env) {
  env.duties.Add({.name = "kept_copies",
                  .context = env.apply,
                  .interval = kPassInterval,
                  .pass = [this](const DutyPass& pass) { Pass(pass); }});
}

void CopySweeper::Pass(const DutyPass& pass) {
  ReadTotals();
  ConsiderEviction();
  if (round_bytes_ > 0) return Evict(pass);
  for (const Group& group : groups_) {
    if (HasExpired(group)) Expire(pass, group);
  }
}

void CopySweeper::ReadTotals() {
  while (groups_.size() < env_.queue_groups) {
    const GroupId id(static_cast<uint32_t>(groups_.size() + 1));
    groups_.push_back({id, env_.groups.Rows(id), {}});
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
  uint64_t junk_bytes = 0;
  bool has_evictable = false;
  const DiskBudget& disk = env_.health.disk();
  for (const Group& group : groups_) {
    if (!group.totals.periods().empty()) kept_bytes += group.totals.content_bytes();
    evicted_bytes += group.totals.evicted_bytes();
    junk_bytes += group.totals.junk_bytes();
    for (const KeptPeriod& period : group.totals.periods()) {
      if (EvictionRank(period) == kJunkRank) junk_bytes += period.copies() * kLetterRowBytes;
      has_evictable |= EvictionRank(period).has_value();
    }
  }
  const absl::Duration now = env_.clock.SinceBoot();
  if (std::exchange(evicted_bytes_, evicted_bytes) != evicted_bytes) {
    next_round_ = now + kEvictionPause;
  }
  if (round_bytes_ > 0 || now < next_round_) return;
  round_bytes_ = has_evictable ? BytesToEvict(disk.Room(), kept_bytes) : 0;
  round_only_junk_ = round_bytes_ == 0;
  if (round_only_junk_ && junk_bytes > 0 && env_.groups.LeaderOf(groups_.front().id).here) {
    const uint64_t allowed = env_.policy.Current()->settings().dead_letters.spam_bytes_max;
    round_bytes_ = junk_bytes - std::min(junk_bytes, allowed);
  }
  if (round_bytes_ == 0) return;
  round_from_ = {kJunkRank, std::numeric_limits<int64_t>::min()};
  next_round_ = now + kEvictionPause;
  if (round_only_junk_) return;
  Log(LogLevel::kWarn, "kept_copies_evicted",
      {{"bytes", std::min(round_bytes_, kept_bytes)},
       {"kept_bytes", kept_bytes},
       {"free_bytes", disk.free_bytes()}});
}

bool CopySweeper::HasExpired(const Group& group) const {
  const auto& periods = group.totals.periods();
  const auto has_expired = [this](const KeptPeriod& period) {
    return period.oldest_us() < ExpiredBefore(period, env_.clock.Now());
  };
  // A wrong clock must not erase anything.
  return std::any_of(periods.begin(), periods.end(), has_expired) &&
         env_.groups.LeaderOf(group.id).here && env_.health.MayExpire();
}

bool CopySweeper::AwaitsDigest(const Group& group, const queue::CopyKey& key) const {
  if (!env_.policy.known()) return true;
  const std::shared_ptr<const PolicySnapshot> policy = env_.policy.Current();
  const DeadLetterSettings& settings = policy->settings().dead_letters;
  if (!settings.digest || policy->settings().postmaster_address.empty()) return false;
  const auto copy = queue::ReadCopy(GroupReader(*group.rows), key);
  const auto last = queue::ReadDigestState(GroupReader(*groups_.front().rows), "");
  if (!copy.ok() || !last.ok()) return false;
  if (IsNewSince(*last, {{{group.id.value() - 1, copy->letter().sequence()}}})) return true;
  const absl::Time created = absl::FromUnixMicros(last->created_us());
  return absl::FromUnixMicros(key.ended_us) + absl::Seconds(copy->keep_seconds()) < created &&
         absl::AbsDuration(env_.clock.Now() - created) < settings.digest_interval / 2;
}

void CopySweeper::Expire(const DutyPass& pass, const Group& group) {
  std::vector<queue::CopyKey> expired;
  for (const KeptPeriod& period : group.totals.periods()) {
    const std::vector<queue::CopyKey> copies = queue::ListOldestCopies(
        GroupReader(*group.rows), period, period.oldest_us(),
        ExpiredBefore(period, env_.clock.Now()), kCopiesPerPass - expired.size());
    // Those with a shorter retention were counted for the digest when they failed.
    const bool needs_digest = period.category() >= queue::rows::COPY_UNREPORTED &&
                              absl::Seconds(period.keep_seconds()) >= queue::kDigestReach;
    for (const queue::CopyKey& key : copies) {
      if (needs_digest && AwaitsDigest(group, key)) break;
      expired.push_back(key);
    }
  }
  if (expired.size() == kCopiesPerPass) pass.RunAgainIn(absl::ZeroDuration());
  if (!expired.empty()) Drop(pass, group, command::DropCopies::EXPIRED, expired);
}

void CopySweeper::Evict(const DutyPass& pass) {
  std::multimap<std::pair<int, int64_t>, std::pair<const Group*, queue::CopyKey>> oldest;
  const int last_rank = round_only_junk_ ? kJunkRank : kLastRank;
  for (int rank = round_from_.first; rank <= last_rank && oldest.size() < kCopiesPerPass; ++rank) {
    for (const Group& group : groups_) {
      for (const KeptPeriod& period : group.totals.periods()) {
        if (EvictionRank(period) != rank) continue;
        const int64_t from_us = std::max(std::pair(rank, period.oldest_us()), round_from_).second;
        for (queue::CopyKey& key :
             queue::ListOldestCopies(GroupReader(*group.rows), period, from_us,
                                     std::numeric_limits<int64_t>::max(), kCopiesPerPass)) {
          const std::pair order(rank, key.ended_us);
          oldest.emplace(order, std::pair(&group, std::move(key)));
        }
      }
    }
  }
  std::map<const Group*, std::vector<queue::CopyKey>> chosen;
  size_t count = 0;
  for (const auto& [order, found] : oldest) {
    // Copies with one end time share their content, which only all of them together release.
    const bool shares = order < round_from_;
    if (count == kCopiesPerPass || (round_bytes_ == 0 && !shares)) break;
    const auto& [group, key] = found;
    const auto copy = queue::ReadCopy(GroupReader(*group->rows), key);
    if (copy.ok() && !shares) round_bytes_ -= std::min(round_bytes_, copy->content_bytes());
    if (round_only_junk_) round_bytes_ -= std::min(round_bytes_, kLetterRowBytes);
    // The rows here may show the copy for a moment after the leader has dropped it.
    round_from_ = {order.first, order.second + 1};
    chosen[group].push_back(key);
    ++count;
  }
  if (count < kCopiesPerPass) round_bytes_ = 0;
  pass.RunAgainIn(absl::ZeroDuration());
  // The limit on spam is part of its retention, and says nothing about the disk.
  const auto cause = round_only_junk_ ? command::DropCopies::EXPIRED : command::DropCopies::EVICTED;
  for (const auto& [group, copies] : chosen) Drop(pass, *group, cause, copies);
}

void CopySweeper::Drop(const DutyPass& pass, const Group& group, command::DropCopies::Cause cause,
                       const std::vector<queue::CopyKey>& copies) {
  command::Command drop = queue::DropCommand(cause, copies);
  drop.mutable_kept_copies()->mutable_drop()->set_stamped_us(absl::ToUnixMicros(env_.clock.Now()));
  env_.groups.Propose(group.id, std::move(drop), {}, pass.UntilAnswered());
}

}  // namespace holdfast::node
