// node/admin/overview/traffic_stats.h
// TrafficStats keeps a node's MailFigures. It counts applied batches, and saves the counts in a
// file. Events after the last save, and the last hour's destinations, are restored from history.
// Intervals with lost events are marked as missing, until FigureCopier merges a peer's figures.
//
// Threads: thread-safe. Recall() and Save() block on the disk; one thread calls them at a time.
// Errors:  a file that cannot be read or written is logged, and only the chart is lost.
// Limits:  Recall() reads kRecalledMax entries of a group, and stops after kRecallMax.
#pragma once

#include <absl/time/time.h>

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "node/admin/overview/mail_figures.h"
#include "node/admin/overview/rejection_counts.h"
#include "node/runtime/dispatch/applied_batch.h"
#include "node/runtime/history/history.h"

namespace holdfast::node {

class TrafficStats final : public AppliedOnlooker {
 public:
  // The last entry of each queue group that was counted, or applied.
  using Marks = std::map<GroupId, raft::LogIndex>;
  static constexpr raft::LogIndex kRecalledMax = 20'000;
  static constexpr absl::Duration kRecallMax = absl::Seconds(2);
  static constexpr size_t kReplayedEventsMax = 50'000;

  // `path`: of the file. `applied`: how far each queue group was when the node started.
  // `older_path`: the file of 0.2.0 and 0.3.0. It is read if there is no other, and never written,
  // because those releases cannot read a large file after a rollback.
  TrafficStats(std::string path, const Marks& applied, const Clock& clock,
               const std::string& older_path = "");

  void Look(GroupId group, const AppliedBatch& batch) override;
  void Miss(GroupId group, raft::LogIndex last) override;

  // Calls `question` with the figures, under the lock. It must be quick and take no other lock.
  template <typename Question>
  auto Ask(Question question) const {
    MutexLock lock(mutex_);
    return question(figures_);
  }
  void CountApart(const std::vector<std::string>& destinations);
  void NoteQueued(uint64_t messages);
  // They share the file, but are neither restored from history nor copied from peers.
  RejectionCounts& rejections() { return rejections_; }

  // Call once after startup. `history`: null if there is none.
  void Recall(const History* history);
  void Save();

  // A serialized SavedFigures. kUnavailable before Recall().
  absl::StatusOr<std::string> CopyForPeer() const;
  // How often Miss() was called.
  uint64_t misses() const;

  // Mail flows while a copy travels. So this node keeps its events from BeginMerge() to EndMerge(),
  // and adds to the copy those that the peer had not counted yet.
  enum class Merge {
    kDone,
    kNotYet,  // The copy is ahead of this node.
    kFailed,  // It lacks events that were not kept.
  };
  void BeginMerge();
  Merge TryMerge(const figures::SavedFigures& copy);
  void EndMerge();

 private:
  // A group's progress before startup.
  struct Before {
    raft::LogIndex saved = 0;  // The file covers all entries up to here.
    raft::LogIndex applied = 0;
    absl::Time at;  // When it was saved.
  };
  struct Replay {
    Marks after;
    std::map<GroupId, std::vector<std::pair<raft::LogIndex, queue::Event>>> events = {};
    size_t size = 0;
  };

  void Load(const std::string& path, const Marks& applied);
  void SaveTo(figures::SavedFigures* saved) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void KeepForReplay(GroupId group, const AppliedBatch& batch)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Returns whether the day's counts are complete.
  bool RecallGroup(const History& history, GroupId group, const Before& before,
                   absl::Duration until);

  const std::string path_;
  const Clock& clock_;
  const absl::Time started_;
  RejectionCounts rejections_{started_};
  std::map<GroupId, Before> before_;  // Never changes once it is made.
  mutable Mutex mutex_;
  MailFigures figures_ ABSL_GUARDED_BY(mutex_);
  Marks looked_ ABSL_GUARDED_BY(mutex_);
  // When something of the group was last seen.
  std::map<GroupId, absl::Time> seen_ ABSL_GUARDED_BY(mutex_);
  bool recalled_ ABSL_GUARDED_BY(mutex_) = false;
  uint64_t misses_ ABSL_GUARDED_BY(mutex_) = 0;
  std::optional<Replay> replay_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::node
