// node/backup_mx/kept/copy_sweeper.h
// CopySweeper proposes the commands that drop kept copies.
//
//  - Expiry: the leader of a group drops its copies at the end of their retention period. An
//    unreported dead letter that no digest has covered by then, as after a long downtime, stays
//    until half a `digest_interval` after the postmaster's next digest.
//  - Eviction: a node whose own disk is short of space drops the oldest copies of all groups, led
//    here or not. It begins while there is still room for new mail. The store returns space with a
//    delay, so a round evicts a bounded part, and the next one follows kEvictionPause after the
//    last eviction by any node. Spam and mail for never-known recipients go first. Other dead
//    letters are never evicted while they are unreported or their DSN is queued, because they may
//    be the only trace of their message.
//  - The leader of the first group evicts the former kind beyond the policy's `spam_bytes_max`.
//
// Without copies it costs one read for each group and second.
// Threads:  a duty of the apply context.
// Lifetime: everything in NodeEnv outlives it; the apply context is stopped before it is destroyed.
// Errors:   a lost proposal is made again by a later pass.
// Limits:   one command of at most 500 copies for each group is in flight.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/context.h"
#include "node/replication/control/feature_level.h"
#include "node/replication/control/policy.h"
#include "node/replication/env/node_env.h"
#include "node/replication/env/node_health.h"
#include "node/replication/groups/groups.h"
#include "queue/state/kept_copies.h"

namespace holdfast::node {

// Eviction begins below this much DiskBudget::Room(), where the store reclaims all that it can.
inline constexpr uint64_t kEvictionRoomBytes = uint64_t{256} << 20;
inline constexpr absl::Duration kEvictionPause = absl::Seconds(10);

// How much one round evicts, if the disk has `room_bytes` and the copies take `kept_bytes`.
uint64_t BytesToEvict(uint64_t room_bytes, uint64_t kept_bytes);

class CopySweeper {
 public:
  explicit CopySweeper(const NodeEnv& env);

 private:
  struct Group {
    GroupId id;
    std::unique_ptr<raft::StateReader> rows;
    queue::rows::KeptTotalsRow totals;
  };

  void Pass(const DutyPass& pass);
  void ReadTotals();
  void ConsiderEviction();
  bool HasExpired(const Group& group) const;
  bool AwaitsDigest(const Group& group, const queue::CopyKey& key) const;
  void Expire(const DutyPass& pass, const Group& group);
  void Evict(const DutyPass& pass);
  void Drop(const DutyPass& pass, const Group& group, command::DropCopies::Cause cause,
            const std::vector<queue::CopyKey>& copies);

  const NodeEnv env_;
  std::vector<Group> groups_;
  absl::Duration next_round_ = -absl::InfiniteDuration();  // Clock::SinceBoot().
  uint64_t evicted_bytes_ = 0;  // By all nodes, when the totals were last read.
  // Of the current round: what is left to evict, and the rank and end time at which it continues.
  uint64_t round_bytes_ = 0;
  std::pair<int, int64_t> round_from_;
  bool round_only_junk_ = false;
};

}  // namespace holdfast::node
