// node/admin/overview/traffic_stats.h
// TrafficStats keeps a node's MailFigures. It counts applied batches, and saves the day's counts in
// a small file so that the chart survives a restart. Events after the last save, and the last
// hour's destinations, are restored from history. Intervals with lost events are marked as missing.
//
// Threads: thread-safe. Recall() and Save() block on the disk; one thread calls them at a time.
// Errors:  a file that cannot be read or written is logged, and only the chart is lost.
// Limits:  Recall() reads kRecalledMax entries of a group, and stops after kRecallMax.
#pragma once

#include <absl/time/time.h>

#include <map>
#include <string>
#include <utility>

#include "base/clock.h"
#include "base/mutex.h"
#include "node/admin/overview/mail_figures.h"
#include "node/runtime/dispatch/applied_batch.h"
#include "node/runtime/history/history.h"

namespace holdfast::node {

class TrafficStats final : public AppliedOnlooker {
 public:
  // The last entry of each queue group that was counted, or applied.
  using Marks = std::map<GroupId, raft::LogIndex>;
  static constexpr raft::LogIndex kRecalledMax = 20'000;
  static constexpr absl::Duration kRecallMax = absl::Seconds(2);

  // `path`: of the file. `applied`: how far each queue group was when the node started.
  TrafficStats(std::string path, const Marks& applied, const Clock& clock);

  void Look(GroupId group, const AppliedBatch& batch) override;
  void Miss(GroupId group, raft::LogIndex last) override;

  // Calls `question` with the figures, under the lock. It must be quick and take no other lock.
  template <typename Question>
  auto Ask(Question question) const {
    MutexLock lock(mutex_);
    return question(figures_);
  }
  void CountApart(const std::vector<std::string>& destinations);

  // Call once after startup. `history`: null if there is none.
  void Recall(const History* history);
  void Save();

 private:
  // A group's progress before startup.
  struct Before {
    raft::LogIndex saved = 0;  // The file covers all entries up to here.
    raft::LogIndex applied = 0;
    absl::Time at;  // When it was saved.
  };
  void Load(const Marks& applied);
  // Returns whether the day's counts are complete.
  bool RecallGroup(const History& history, GroupId group, const Before& before,
                   absl::Duration until);

  const std::string path_;
  const Clock& clock_;
  const absl::Time started_;
  std::map<GroupId, Before> before_;  // Never changes once it is made.
  mutable Mutex mutex_;
  MailFigures figures_ ABSL_GUARDED_BY(mutex_);
  Marks looked_ ABSL_GUARDED_BY(mutex_);
  // When something of the group was last seen.
  std::map<GroupId, absl::Time> seen_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::node
