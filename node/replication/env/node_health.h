// node/replication/env/node_health.h
// NodeHealth collects the facts from which FindRestriction() decides whether this node may accept
// and deliver mail now. It puts the reason into words: the answer that clients get at MAIL (before
// any content is read), that /readyz shows and that `holdfast status` prints.
// Threads: thread-safe.
#pragma once

#include <absl/time/time.h>

#include <atomic>
#include <cstdint>
#include <optional>
#include <string>

#include <map>
#include <vector>
#include "base/clock.h"
#include "base/mutex.h"
#include "base/status.h"
#include "node/common/problem.h"
#include "node/replication/env/disk_budget.h"
#include "node/replication/env/local_accounts.h"
#include "node/replication/env/restrictions.h"
#include "node/replication/env/sender_at_limit.h"
#include "node/replication/groups/leader_table.h"

namespace holdfast::node {

// What a message of unknown size is taken for at first. With less room none is begun.
inline constexpr uint64_t kUndeclaredBytes = uint64_t{1} << 20;

inline constexpr char kRemovedText[] =
    "This node was removed from the cluster. Stop it. If it may have mail that the cluster lacks, "
    "export that with `holdfastd salvage` (docs/runbooks/lost-majority.md).";

// The state of this node's nightly backup.
struct BackupHealth {
  bool enabled = false;
  std::optional<absl::Time> newest = {};
  std::string warning = {};  // Empty unless a backup is due and has failed.
};

// As in peer_call::Fitness.
struct FloorState {
  bool below_floor = false;
  bool refuses_bodies = false;
  std::optional<uint64_t> queue_bytes = {};
};

class NodeHealth {
 public:
  NodeHealth(const LeaderTable& leaders, uint64_t disk_reserve_bytes)
      : leaders_(leaders), disk_(disk_reserve_bytes) {}

  // The node looks about once a second; submissions reserve what they are about to store.
  DiskBudget& disk() { return disk_; }
  const DiskBudget& disk() const { return disk_; }
  // The cluster has not taken a policy over yet, or this node has not heard of it: mail that came
  // now would be judged by the default one.
  void SetPolicyPending(bool pending) { Set(&NodeFacts::policy_pending, pending); }
  // `obstacle`: what keeps the node from raising the level, if that is a member.
  void SetBelowMinimumLevel(bool below, std::string obstacle);
  void SetDraining(bool draining) { Set(&NodeFacts::drained, draining); }
  void SetStoreOnly(bool store_only) { Set(&NodeFacts::store_only, store_only); }
  bool store_only() const { return Facts().store_only; }
  // `clock` is that of the times in `membership`, and outlives this object's use.
  void SetMembership(const MembershipFacts& membership, const Clock& clock);
  // See NodeFacts::diverged_from.
  void SetDivergedFrom(NodeId member);
  // So much mail waits in memory for the disk to take it that there is no memory for more.
  void SetDiskBehind(bool behind) { Set(&NodeFacts::disk_behind, behind); }
  // The disk is so full that the store can't even be opened.
  void SetNoSpace(bool no_space) { Set(&NodeFacts::no_space, no_space); }
  // What the node still does or waits for before it takes part; empty: it does.
  void SetStarting(std::string why);
  // The same in words for SMTP clients, which then get 421 as their greeting; empty: they do not.
  void SetStartupRefusal(std::string why);
  void SetStopping() { Set(&NodeFacts::stopping, true); }

  // Reasons that come and go, in words; empty: no such reason.
  // Fewer than a majority of the nodes have room above their reserve.
  void SetClusterSpaceShort(std::string why);
  // This node's load is beyond what it can bear. `memory`: of memory alone.
  void SetOverloaded(std::string why, bool memory);
  // Another node is not overloaded, so an overload of this one closes new connections.
  void SetBetterElsewhere(bool better) { better_elsewhere_ = better; }
  // This node's clock is too far from the others': it stamps nothing, so it begins nothing.
  void SetClockOff(std::string why);
  // Replaces this node's problem of that kind; one without text ends it. kNoSecretsKey makes the
  // node refuse mail, and like kNoOutboundPath keeps it from leading. The others are only shown.
  void Report(Problem problem);
  std::optional<Problem> Find(Problem::Kind kind) const;
  std::vector<Problem> Problems() const;
  // Why this node cannot deliver mail and should lead no queue group, for operators; empty: it can.
  std::string cannot_lead() const;
  // Replication to or from this node does not work, so it refuses mail.
  void SetCannotReplicate(std::string why);
  // That reason, or a divergence; empty: neither.
  std::string cannot_replicate() const;
  // This node commits nothing, and no other can take over. Only Ready() reports it, because mail
  // for another group may still commit.
  void SetCommitsStuck(bool stuck) { commits_stuck_.store(stuck, std::memory_order_relaxed); }
  // The scrub has found a damaged file, so the node does not count towards fault tolerance.
  void SetFileDamaged(bool damaged) { file_damaged_.store(damaged, std::memory_order_relaxed); }
  bool file_damaged() const { return file_damaged_.load(std::memory_order_relaxed); }
  void SetFloor(const FloorState& floor);
  FloorState floor() const;
  // About what a copy of this node's store needs.
  void SetStoreBytes(uint64_t bytes) { store_bytes_ = bytes; }
  uint64_t store_bytes() const { return store_bytes_; }
  // See CrashFile::Backoff().
  void SetCrashBackoff(bool waits) { crash_backoff_ = waits; }
  bool crash_backoff() const { return crash_backoff_; }
  void SetBackup(BackupHealth backup);
  BackupHealth backup() const;
  // In the whole cluster, as SenderRateLimiter knows them.
  void SetSendersAtLimit(std::vector<SenderAtLimit> senders);
  std::vector<SenderAtLimit> senders_at_limit() const;
  // A milter that the policy requires is down. Only Ready() reports it: the node still accepts mail
  // that the milter does not filter, and still leads its groups.
  void SetFilterDown(std::string why);
  // New connections get 421, because all sessions are in use.
  void SetSessionsFull(bool full) { sessions_full_.store(full, std::memory_order_relaxed); }
  bool removed() const { return Facts().membership.removed; }
  // See ControlKnowledge.
  bool IsCurrent() const;

  // OK; kUnavailable (451): stopping, fenced, or no group has a leader that we can use;
  // kResourceExhausted (452): no room in memory, or on disks for a message of that size beside the
  // reserve; kAborted (421): overloaded, and the client should go elsewhere.
  absl::Status MayAccept(uint64_t message_bytes = kUndeclaredBytes) const;
  // MayAccept() for a client that has yet to connect: what /readyz and `status` report.
  absl::Status Ready() const;
  // The text of the 421 that a new SMTP connection gets instead of a greeting, or empty. Always
  // empty while MayAccept() is OK. For other causes, clients are refused at MAIL.
  std::string ConnectionRefusal() const;
  // kUnavailable: what this node stamps with its time would be wrong.
  absl::Status MayStamp() const;
  // kUnavailable: a message that is being received must not be queued.
  absl::Status MayCommit() const { return Check(Activity::kCommit, 0); }
  // Whether this node may start an attempt.
  bool MayDeliver() const { return Allows(Activity::kDeliver); }
  // False from a start until this node has compared its clock with those of a quorum.
  bool has_compared_clock() const { return !Facts().clock_unconfirmed; }
  void SetComparedClock(bool compared) { Set(&NodeFacts::clock_unconfirmed, !compared); }
  // Whether this node may end or erase something because of its age.
  bool MayExpire() const { return Allows(Activity::kExpire); }

  LocalAccounts& local_accounts() { return local_accounts_; }
  const LocalAccounts& local_accounts() const { return local_accounts_; }

 private:
  void Set(bool NodeFacts::*fact, bool value);
  // Without the facts about disk space and leaders, which only Check() needs.
  NodeFacts Facts() const;
  bool Allows(Activity activity) const {
    return FindRestriction(Facts(), activity) == Restriction::kNone;
  }
  absl::Status Check(Activity activity, uint64_t message_bytes) const;
  absl::Status RefusalFor(Restriction restriction) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const LeaderTable& leaders_;
  DiskBudget disk_;
  std::atomic<bool> sessions_full_{false};
  std::atomic<bool> better_elsewhere_{false};
  std::atomic<bool> commits_stuck_{false};
  std::atomic<bool> file_damaged_{false};
  std::atomic<bool> crash_backoff_{false};
  std::atomic<uint64_t> store_bytes_{0};
  LocalAccounts local_accounts_;
  mutable Mutex mutex_;
  NodeFacts facts_ ABSL_GUARDED_BY(mutex_);
  const Clock* clock_ ABSL_GUARDED_BY(mutex_) = nullptr;
  std::string starting_why_ ABSL_GUARDED_BY(mutex_);
  std::string level_obstacle_ ABSL_GUARDED_BY(mutex_);
  std::string startup_refusal_ ABSL_GUARDED_BY(mutex_);
  std::string space_short_ ABSL_GUARDED_BY(mutex_);
  std::string overloaded_ ABSL_GUARDED_BY(mutex_);
  bool overloaded_memory_ ABSL_GUARDED_BY(mutex_) = false;
  std::string clock_off_ ABSL_GUARDED_BY(mutex_);
  std::map<Problem::Kind, Problem> problems_ ABSL_GUARDED_BY(mutex_);
  std::string cannot_replicate_ ABSL_GUARDED_BY(mutex_);
  BackupHealth backup_ ABSL_GUARDED_BY(mutex_);
  std::vector<SenderAtLimit> senders_at_limit_ ABSL_GUARDED_BY(mutex_);
  FloorState floor_ ABSL_GUARDED_BY(mutex_);
  std::string filter_down_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::node
